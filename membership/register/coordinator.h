// Coordinator: takes commands that change the cluster map, applies them in batches, and has the
// voters agree on the new map.
//
// No I/O; not thread-safe. Its methods return the messages to send and the answers to give. Every
// voter has a Coordinator and proposes the commands that it gets. Normally all nodes send their
// commands to the same voter (CoordinatorOrder, CommandDispatcher). This makes proposals fast, but
// is not needed for correctness (docs/protocol.md P2.5, P2.7). Any other voter refuses commands
// while it hears that another proposer is at work.
//
// Commands that arrive during a proposal form the next batch. An idle coordinator starts a proposal
// at once, unless the commands concern only spare replicas.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "troupe/membership/register/command_queue.h"
#include "troupe/membership/register/register_proposer.h"

namespace troupe {

struct CoordinatorOptions {
  // Commands that only add or remove spare replicas wait this long after the last proposal, because
  // each new map is work for all nodes. The wait is well below the time after which their senders
  // ask another voter.
  absl::Duration gather = absl::Milliseconds(50);
  // Time limit of a proposal, unless the voters are slow. After this time, the senders of all
  // waiting commands get an error.
  absl::Duration patience = absl::Seconds(2);
  size_t batch_max = 64;  // How many commands one proposal may contain.
  // How many urgent commands may wait, and how many others. Further ones get ResourceExhausted.
  size_t queue_max = 4096;
  // Says whether this node reaches a voter. A change of the voters begins only if it reaches a
  // majority of the new ones (P2.4).
  std::function<bool(const VoterId&)> reaches = [](const VoterId&) { return true; };
};

// The answer to one CommandItem. `version` is the version of the chosen map that shows the result,
// or 0 if the result is not known. `status` is the result of Apply(). Unavailable,
// ResourceExhausted and DeadlineExceeded do not say whether the command has taken effect: send the
// command again, to this voter or another.
struct CommandAnswer {
  uint64_t id = 0;
  uint64_t version = 0;
  absl::Status status;
};

class Coordinator {
 public:
  using AskerId = CommandQueue::AskerId;
  static constexpr AskerId kNobody = CommandQueue::kNobody;

  explicit Coordinator(RegisterProposer proposer, CoordinatorOptions options = {});
  Coordinator(const Coordinator&) = delete;  // Not copyable: callbacks point to this object.
  Coordinator& operator=(const Coordinator&) = delete;

  struct Answer {
    AskerId asker = 0;
    CommandAnswer answer;
  };
  struct Effects {
    std::vector<RegisterProposer::Send> send;
    std::vector<Answer> answers;
    std::shared_ptr<const ClusterState> map;  // Set if a newer chosen map has become known.
  };

  Effects OnCommands(absl::Time now, AskerId asker, std::vector<CommandItem> items);
  Effects OnReply(absl::Time now, const VoterId& from, const VoterReply& reply);
  void OnDropped(absl::Time now, const RegisterProposer::Send& send) {
    proposer_.OnDropped(now, send);
  }
  // Call this with each request that another node's proposer sends to this node's voter.
  Effects Overhear(absl::Time now, const VoterRequest& request);
  // Call this when the link to `node` broke. This voter stops yielding to that node's proposer.
  void OnVoterLost(const std::string& node);
  Effects Tick(absl::Time now);  // Acts on time limits. Call at or after wake().
  absl::Time wake() const;
  // Takes over a chosen map that this node got from another node.
  void OnMap(const ClusterState& map);
  // Drops the waiting commands of a sender whose link broke. Commands that are being proposed may
  // still take effect, but get no answer.
  void Forget(AskerId asker);
  // Tells the proposer whether this node is the coordinator, as far as the node knows.
  void SetFirst(bool first) { proposer_.SetFirst(first); }
  // Stops proposing, because this node drains. Refuses the waiting commands and all later ones, so
  // that their senders ask another voter.
  Effects StopProposing(absl::Time now);

  // Returns how long a proposal may take if the voters stay as slow as they have been lately.
  // Returns zero if there is no recent measurement. Voters that do not answer cannot be measured,
  // so it returns at least `patience` while a proposal is overdue.
  absl::Duration ProposalTime(absl::Time now) const;
  // Returns the node to whose proposer this voter yields now, or an empty text.
  std::string YieldsTo(absl::Time now) const { return MustYield(now) ? rival_.ballot.node : ""; }
  bool busy() const { return proposer_.busy(); }
  // Returns false if the last proposal of this node has failed, because no quorum of the voters
  // answered it in time.
  bool reaches_quorum() const { return reaches_quorum_; }
  // Returns true if the running proposal has taken much longer than usual.
  bool IsOverdue(absl::Time now) const { return proposer_.busy() && now >= overdue_; }
  const std::shared_ptr<const ClusterState>& map() const { return map_; }

 private:
  using Waiting = CommandQueue::Waiting;
  // The last write of another proposer that this node's voter has heard of.
  struct RivalWrite {
    Ballot ballot;
    absl::Time began;
    absl::Time yield_until = absl::InfinitePast();
  };

  bool IsRepeated(const Waiting& waiting) const;
  absl::Status Admit(absl::Time now, const CommandItem& item) const;
  bool MustYield(absl::Time now) const;
  void Refuse(const std::vector<Waiting>& refused, const absl::Status& why, Effects& out);
  void RefuseQueue(const absl::Status& why, Effects& out);
  absl::Time NextBatch() const;
  void StartBatch(absl::Time now, Effects& out);
  bool NeedsAbsentVoters(const Command& command) const;
  ValuePtr Judge(const ValuePtr& base);
  void Perform(absl::Time now, RegisterProposer::Effects effects, Effects& out);
  void EndBatch(const absl::StatusOr<ValuePtr>& outcome, Effects& out);
  void NoticeMap(Effects& out);
  std::shared_ptr<const ClusterState> StateOfBase(const ValuePtr& base);

  const CoordinatorOptions options_;
  RegisterProposer proposer_;
  RivalWrite rival_;
  CommandQueue queue_;
  std::vector<Waiting> batch_;  // The commands that are being proposed.
  // The results of the commands in batch_, in the same order. If there are fewer results, the last
  // commands wait for the next batch.
  std::vector<absl::Status> verdicts_;
  // Commands about spare replicas wait until then.
  absl::Time gather_until_ = absl::InfinitePast();
  bool pressing_ = false;  // True if the queue may have a command that must not wait.
  bool stopped_ = false;
  bool reaches_quorum_ = true;
  absl::Time overdue_;  // When the running proposal counts as overdue.
  // The newest known map. Null if this program cannot decode it.
  std::shared_ptr<const ClusterState> map_;
  // The value that was proposed last, and its decoded form. So the value need not be decoded again
  // when it is chosen.
  ValuePtr proposed_;
  std::shared_ptr<const ClusterState> proposed_state_;
};

// What gossip and the links say about one voter now.
struct VoterView {
  VoterId id;
  enum class Health : uint8_t {
    kAlive,  // Alive, or only suspected by gossip.
    kGone,   // Dead or left according to gossip, or dead according to strong evidence (P5).
  } health = Health::kAlive;
  bool joined = true;  // False if the voter was restarted, and the map has its old process.
};

// Returns all voters in the order in which to ask them. The first one is the coordinator. The order
// is: `up` voters, draining voters, down voters, voters that have not joined yet, and voters
// that are gone. Within each of these classes, voters are sorted by id.
std::vector<VoterId> CoordinatorOrder(const ClusterState& map, std::span<const VoterView> views);

}  // namespace troupe
