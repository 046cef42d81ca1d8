// RegisterShell: runs this node's voter and proposer, which take part in the consensus on the
// cluster map. Also sends this node's commands (requests to change the map) to the coordinator.
//
// The protocol logic is in StoredVoter, Coordinator and CommandDispatcher. This class sends their
// messages over control links, and runs their timers.
//
// Threads: use it only on the control loop. Every command ends by its deadline. Rules:
// docs/protocol.md P2.
#pragma once

#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/command_dispatcher.h"
#include "troupe/membership/register/coordinator.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/stored_voter.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class RegisterShell {
 public:
  // What this voter has found out about a process that wants to become a member.
  struct Judgement {
    // The command to propose. Its holds_data_lock is true only if the new process really holds the
    // lock of the replaced process's data directory.
    Join command;
    std::vector<Command> first;  // Commands to propose before `command`.
    // Set if this voter does not propose the command. Gives the reason; an empty text means that
    // another voter must decide.
    std::optional<std::string> refusal;
  };
  class Owner {
   public:
    // Called when the voters have agreed on a cluster map that is newer than the one in the
    // MapStore. The owner must put the new map into the MapStore.
    virtual void OnChosen(const ClusterState& chosen) = 0;
    // Decides whether the Join command of a new process may be proposed, and which other
    // commands must be proposed before it.
    virtual kj::Promise<Judgement> JudgeJoin(const Join& command) = 0;
    // Called when this node needs a map of at least this version. `node` has such a map.
    virtual void NeedMap(const std::string& node, uint64_t version) = 0;
    // Returns true if the voter seems alive, and is this node or has a link to it.
    virtual bool Reaches(const VoterId& voter) const = 0;

   protected:
    ~Owner() = default;
  };

  RegisterShell(Self& self, ControlLinks& links, MapStore& maps, Owner& owner);
  KJ_DISALLOW_COPY(RegisterShell);

  StoredVoter& voter() { return voter_; }
  const StoredVoter& voter() const { return voter_; }

  // Sends a command (a request to change the cluster map) to the coordinator. Without a command,
  // only asks a quorum of the voters to confirm the current map. Resolves to OK once a quorum has
  // confirmed the result and this node has the resulting map. Errors: those of Apply(), or
  // DeadlineExceeded after `limit`.
  kj::Promise<absl::Status> Execute(std::optional<Command> command, absl::Duration limit);
  // Proposes commands through this node's own Coordinator. Also sends them to other voters if this
  // node has lately reached no quorum itself. Nobody waits for the results.
  void Propose(std::vector<Command> commands);
  void StopProposing();
  absl::Duration ProposalTime() const;  // See Coordinator::ProposalTime().
  // If this node's commands get no answer from a quorum of the voters, returns the time at which
  // this wait began. Returns nullopt if all commands were answered.
  std::optional<absl::Time> unanswered_since() const { return dispatcher_.unanswered_since(); }

  void OnNewMap();  // Call when the MapStore has a new map.
  // Sets the order in which to ask the voters. See CoordinatorOrder().
  void SetOrder(std::vector<VoterId> order);
  const std::vector<VoterId>& order() const { return order_; }
  // Returns true if this node is the coordinator, as far as it knows.
  bool IsFirst() const { return !order_.empty() && order_.front() == self_.voter(); }
  // Call when a control link to `node` has ended.
  void OnVoterLost(const std::string& node);
  void OnHeard(const std::string& node);  // Call when a message of `node` has arrived.
  // Drops the waiting commands that came on this link.
  void OnLinkGone(LinkNumber link);
  void SetRoundTrip(const std::string& node, absl::Duration round_trip);

  // The methods `vote` and `submit` of control.capnp. `sender` is the nonce of the caller.
  kj::Promise<void> OnVoterRequest(wire::VoterRequest::Reader in,
                                   wire::control::Peer::VoteResults::Builder out);
  kj::Promise<void> OnCommands(LinkNumber from, Id128 sender,
                               wire::control::Peer::SubmitParams::Reader in,
                               wire::CommandReplies::Builder out);

 private:
  using Answers = std::vector<CommandAnswer>;
  enum class Forwarding { kDirect, kMayBePassedOn };
  struct Waiter {
    kj::Own<kj::PromiseFulfiller<absl::Status>> fulfiller;
    uint64_t version = 0;  // Set once there is an answer: the map version to wait for.
    absl::Status status;
    absl::Time deadline;
  };

  bool VotesIn(uint64_t generation) const;
  void Send(const RegisterProposer::Send& send);
  void OnVoted(const RegisterProposer::Send& send, const std::optional<VoterReply>& reply);
  void AnswerAll(std::vector<Coordinator::Answer> answers);
  void Refuse(Coordinator::AskerId asker, uint64_t id, const std::string& why);
  void TakeCommands(Coordinator::AskerId asker, Id128 sender, std::vector<CommandItem> items);
  void TakeJoin(Coordinator::AskerId asker, CommandItem item);
  void PassOn(Command command);
  kj::Promise<Answers> Decide(LinkNumber from, Id128 sender, std::vector<CommandItem> items);
  kj::Promise<Answers> Relay(LinkNumber from, Id128 sender, std::vector<CommandItem> items);
  kj::Promise<Answers> Submit(const std::string& node, std::span<const CommandItem> items,
                              Forwarding forwarding);
  void Later(kj::Function<void()> work);
  void Do(Coordinator::Effects effects);
  void Do(CommandDispatcher::Effects effects);
  void OnDone(const std::vector<CommandAnswer>& done, const std::string& node);
  void ResolveWaiters();
  void Wake();
  void SetAlarm();

  Self& self_;
  ControlLinks& links_;
  MapStore& maps_;
  Owner& owner_;
  StoredVoter voter_;
  std::unique_ptr<Coordinator> coordinator_;  // Null before the first map.
  CommandDispatcher dispatcher_;
  std::vector<VoterId> order_;
  absl::Time heard_first_ = absl::InfinitePast();      // When the coordinator was last heard.
  std::map<std::string, absl::Duration> round_trips_;  // To each node, by name.
  std::map<uint64_t, Waiter> waiters_;
  // The commands of other nodes that are being judged or are with the Coordinator, by link and id.
  std::map<std::pair<LinkNumber, uint64_t>, kj::Own<kj::PromiseFulfiller<Answers>>> undecided_;
  std::list<Command> passed_on_;  // Commands of PassOn() that wait for other voters' answers.
  std::set<Id128> judging_;       // Nonces of processes whose Join command is being checked.
  // Messages from this node to itself that wait until the handling of the previous one is over.
  std::deque<kj::Function<void()>> later_;
  bool draining_later_ = false;
  Alarm alarm_;
  Tasks tasks_;
};

}  // namespace troupe
