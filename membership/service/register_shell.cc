#include "troupe/membership/service/register_shell.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/register/register_codec.h"
#include "troupe/rpc/full_packet.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr size_t kJudgingMax = 256;  // How many Register commands may be checked at once.
// If this node cannot get a command accepted by a quorum itself, it passes the command on to other
// voters. This is the time limit for that.
constexpr absl::Duration kPassOnLimit = absl::Seconds(1);

// An AskerId says who has sent a command, and is normally the number of the sender's link. This id
// is for commands of this node itself. Links are numbered from 1 upwards, so none ever gets it.
constexpr Coordinator::AskerId kOurselves = ~Coordinator::AskerId{0};

// A relayed command gets an id that says where its answer must go, so the relay remembers nothing:
// this bit, then the number of the sender's link, then the sender's own id in kRelayedIdBits bits.
constexpr uint64_t kRelayed = uint64_t{1} << 63;
constexpr int kRelayedIdBits = 39;
constexpr uint64_t kRelayedIdMax = (uint64_t{1} << kRelayedIdBits) - 1;

void SetBytes(const Bytes& bytes, control::Carried::Builder out) {
  out.setBytes({reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()});
}
std::span<const std::byte> BytesOf(Frame& frame) {
  auto data = frame.header<control::Carried>().getBytes();
  return {reinterpret_cast<const std::byte*>(data.begin()), data.size()};
}

}  // namespace

RegisterShell::RegisterShell(Self& self, ControlLinks& links, MapStore& maps, Owner& owner)
    : self_(self),
      links_(links),
      maps_(maps),
      owner_(owner),
      voter_(self),
      alarm_(self.host, [this] { Wake(); }),
      tasks_(self.log(), "register task failed") {}

// ---- The voter.

// Returns true if this voter may answer requests of `generation`. (The generation rises each time
// the cluster is recovered from a lost quorum.) Both the cluster map and the voter's state record a
// generation. Both are checked, because after a restart the map may have the higher one.
bool RegisterShell::VotesIn(uint64_t generation) const {
  return (maps_.map() == nullptr || maps_.map()->generation <= generation) &&
         voter_.VotesIn(generation);
}

void RegisterShell::OnVoterRequest(LinkNumber from, Frame& frame) {
  auto message = DecodeVoterRequest(BytesOf(frame));
  if (!message.ok()) {
    self_.log().Warning("voter request not understood", {{"reason", message.status().ToString()}});
    return;
  }
  const VoterId ours = self_.voter();
  if (message->to != ours) return;  // Meant for an earlier process of this name.
  if (!VotesIn(message->generation)) return;
  voter_.Enter(message->generation);
  voter_.Vote(message->request, [this, from, ours](VoterReply reply) {
    capnp::MallocMessageBuilder out;
    SetBytes(Encode(AddressedReply{ours, std::move(reply)}), out.initRoot<control::Carried>());
    links_.Answer(from, control::KIND_VOTER_REPLY, out);
  });
  if (coordinator_) Do(coordinator_->Overhear(self_.Now(), message->request));
}

void RegisterShell::OnVoterReply(const std::string& node, Frame& frame) {
  auto message = DecodeVoterReply(BytesOf(frame));
  if (!message.ok() || message->from.node != node) return;
  if (coordinator_) Do(coordinator_->OnReply(self_.Now(), message->from, message->reply));
}

// ---- The proposer.

void RegisterShell::OnNewMap() {
  voter_.Enter(maps_.map()->generation);
  if (!coordinator_) {
    // Voters get at least as much time to answer as a node that the failure detector probes,
    // because both times must suit the speed of the network.
    ProposerTimings timings;
    timings.attempt = std::max(timings.attempt, self_.options.swim.probe_timeout);
    CoordinatorOptions options;
    options.mutations = &self_.mutations;
    coordinator_ = std::make_unique<Coordinator>(
        RegisterProposer(self_.name(), self_.nonce, maps_.value(),
                         self_.host.random().Fork("proposer"), timings, self_.mutations),
        options);
    coordinator_->SetFirst(IsFirst());
  } else {
    coordinator_->OnMap(*maps_.map());
  }
  if (self_.mutations.removed_voter_forgets) ForgetIfRemoved();
  // Tell this node's own voter the chosen value, so that the voter can answer proposers that do not
  // know it yet (P2.3).
  if (VotesIn(maps_.map()->generation)) {
    voter_.Vote(ChosenNotice{{}, maps_.value()}, [](VoterReply) {});
  }
  ResolveWaiters();
}

// Breaks rule P2.3 on purpose, for tests: a voter that is no longer among the register's voters
// forgets its state.
void RegisterShell::ForgetIfRemoved() {
  const ClusterState& map = *maps_.map();
  for (const auto* voters : {&map.voters, &map.pending}) {
    if (std::binary_search(voters->begin(), voters->end(), self_.voter())) return;
  }
  voter_.Forget();
}

void RegisterShell::Send(const RegisterProposer::Send& send) {
  if (send.to == self_.voter()) {
    Later([this, send] {
      if (!VotesIn(maps_.map()->generation)) return;
      voter_.Vote(send.request, [this, from = send.to](VoterReply reply) {
        Later([this, from, reply = std::move(reply)] {
          Do(coordinator_->OnReply(self_.Now(), from, reply));
        });
      });
    });
    return;
  }
  capnp::MallocMessageBuilder out;
  SetBytes(Encode(AddressedRequest{send.to, send.request, maps_.map()->generation}),
           out.initRoot<control::Carried>());
  // If sending fails, the proposer asks the voters again after a while.
  (void)links_.Send(send.to.node, control::KIND_VOTER_REQUEST, out);
}

// Runs `work` at once, or after the `work` that is running now. Used for messages of this node to
// itself, so that no such message is handled in the middle of another one.
void RegisterShell::Later(kj::Function<void()> work) {
  later_.push_back(kj::mv(work));
  if (draining_later_) return;
  draining_later_ = true;
  KJ_DEFER(draining_later_ = false);
  while (!later_.empty()) {
    auto next = kj::mv(later_.front());
    later_.pop_front();
    next();
  }
}

void RegisterShell::Do(Coordinator::Effects effects) {
  // Publish the new map first, so that callers who get an answer find that map.
  if (effects.map) owner_.OnChosen(*effects.map);
  for (const auto& send : effects.send) {
    if (send.to != self_.voter()) Send(send);
  }
  AnswerAll(std::move(effects.answers));
  for (const auto& send : effects.send) {
    if (send.to == self_.voter()) Send(send);
  }
  SetAlarm();
}

// Sends each node its answers in as few messages as possible, because a node looks at all its
// unanswered commands after each message.
void RegisterShell::AnswerAll(std::vector<Coordinator::Answer> answers) {
  std::map<Coordinator::AskerId, std::vector<CommandAnswer>> by_asker;
  for (auto& [asker, answer] : answers) {
    auto& gathered = by_asker[asker];
    if (gathered.size() == kCommandsMax) Answer(asker, std::exchange(gathered, {}));
    gathered.push_back(std::move(answer));
  }
  for (auto& [asker, gathered] : by_asker) Answer(asker, std::move(gathered));
}

void RegisterShell::Answer(Coordinator::AskerId asker, std::vector<CommandAnswer> answers) {
  if (asker == kOurselves) {
    Later([this, done = std::move(answers)] { OnDone(done, self_.name()); });
    return;
  }
  capnp::MallocMessageBuilder out;
  SetBytes(Encode(answers), out.initRoot<control::Carried>());
  links_.Answer(asker, control::KIND_COMMAND_REPLIES, out);
}

void RegisterShell::Refuse(Coordinator::AskerId asker, uint64_t id, const std::string& why) {
  Answer(asker, {{id, 0, absl::UnavailableError(why)}});
}

void RegisterShell::OnCommands(LinkNumber from, const Introduction&, Frame& frame) {
  auto batch = DecodeCommands(BytesOf(frame));
  if (!batch.ok()) {
    self_.log().Warning("commands not understood", {{"reason", batch.status().ToString()}});
    return;
  }
  if (!batch->refusals.empty()) Answer(from, std::move(batch->refusals));
  if (frame.header<control::Carried>().getPassOn() && Relay(from, batch->items)) return;
  TakeCommands(from, std::move(batch->items));
}

// Sends the commands of a node that does not reach the coordinator to the proposer to which this
// voter yields (P2.7). Returns false if there is no such proposer. Commands are relayed only once.
bool RegisterShell::Relay(LinkNumber from, std::vector<CommandItem>& items) {
  const std::string proposer = coordinator_ ? coordinator_->YieldsTo(self_.Now()) : "";
  const auto fits = [](const CommandItem& item) { return item.id <= kRelayedIdMax; };
  if (links_.PeerOf(proposer) == nullptr || from >= kRelayed >> kRelayedIdBits) return false;
  if (!std::ranges::all_of(items, fits)) return false;
  for (CommandItem& item : items) item.id |= kRelayed | from << kRelayedIdBits;
  capnp::MallocMessageBuilder out;
  SetBytes(Encode(items), out.initRoot<control::Carried>());
  (void)links_.Send(proposer, control::KIND_COMMANDS, out);
  return true;
}

void RegisterShell::TakeCommands(Coordinator::AskerId asker, std::vector<CommandItem> items) {
  if (!coordinator_) {
    for (const auto& item : items) Refuse(asker, item.id, "this node has no map yet");
    return;
  }
  std::vector<CommandItem> ready;
  for (CommandItem& item : items) {
    if (item.command && std::holds_alternative<Register>(*item.command)) {
      TakeRegister(asker, std::move(item));
    } else {
      ready.push_back(std::move(item));
    }
  }
  if (!ready.empty()) Do(coordinator_->OnCommands(self_.Now(), asker, std::move(ready)));
}

// Checks the Register command of a process that wants to become a member. The process repeats the
// command while it waits. This function drops the repetitions while the first command is being
// checked.
void RegisterShell::TakeRegister(Coordinator::AskerId asker, CommandItem item) {
  const auto& command = std::get<Register>(*item.command);
  if (judging_.size() >= kJudgingMax) {
    return Refuse(asker, item.id, "too many nodes register at once");
  }
  const Id128 nonce = command.nonce;
  if (!judging_.insert(nonce).second) return;
  auto judged = owner_.JudgeRegister(command).then([this, asker, id = item.id](auto&& judgement) {
    if (judgement.refusal) return Refuse(asker, id, *judgement.refusal);
    Propose(std::move(judgement.first));
    std::vector<CommandItem> items;
    items.push_back({id, std::move(judgement.command)});
    Do(coordinator_->OnCommands(self_.Now(), asker, std::move(items)));
  });
  tasks_.add(judged.attach(kj::defer([this, nonce] { judging_.erase(nonce); })));
}

void RegisterShell::Propose(std::vector<Command> commands) {
  if (!coordinator_ || commands.empty()) return;
  if (!coordinator_->reaches_quorum()) {
    // This node's recent proposals have reached no quorum, but another voter may be able to reach
    // one. So use Execute(), which tries this node first, and then the other voters.
    for (Command& command : commands) PassOn(std::move(command));
    return;
  }
  std::vector<CommandItem> items;
  for (Command& command : commands) items.push_back({0, std::move(command)});
  Do(coordinator_->OnCommands(self_.Now(), Coordinator::kNobody, std::move(items)));
}

// Sends `command` to the voters, unless an equal command still waits for their answer. The
// coordinator repeats its commands until the cluster map shows their effect.
void RegisterShell::PassOn(Command command) {
  if (std::ranges::find(passed_on_, command) != passed_on_.end()) return;
  const auto entry = passed_on_.insert(passed_on_.end(), command);
  tasks_.add(Execute(std::move(command), kPassOnLimit).then([this, entry](absl::Status&&) {
    passed_on_.erase(entry);
  }));
}

absl::Duration RegisterShell::ProposalTime() const {
  return coordinator_ ? coordinator_->ProposalTime(self_.Now()) : absl::ZeroDuration();
}

void RegisterShell::StopProposing() {
  if (coordinator_) Do(coordinator_->StopProposing(self_.Now()));
}

void RegisterShell::OnLinkGone(LinkNumber link) {
  if (coordinator_) coordinator_->Forget(link);
}

// ---- Commands of this node.

kj::Promise<absl::Status> RegisterShell::Execute(std::optional<Command> command,
                                                 absl::Duration limit) {
  auto paf = kj::newPromiseAndFulfiller<absl::Status>();
  const absl::Time deadline = self_.Now() + limit;
  uint64_t id = 0;
  auto effects = dispatcher_.Submit(self_.Now(), deadline, std::move(command), id);
  waiters_[id] = {kj::mv(paf.fulfiller), 0, absl::OkStatus(), deadline};
  Do(std::move(effects));
  return kj::mv(paf.promise);
}

void RegisterShell::SetOrder(std::vector<VoterId> order) {
  if (order == order_) return;
  order_ = order;
  if (coordinator_) coordinator_->SetFirst(IsFirst());
  Do(dispatcher_.OnOrder(self_.Now(), std::move(order)));
}

void RegisterShell::SetRoundTrip(const std::string& node, absl::Duration round_trip) {
  round_trips_[node] = round_trip;
  absl::Duration longest = absl::ZeroDuration();
  for (const VoterId& voter : order_) {
    auto at = round_trips_.find(voter.node);
    if (at != round_trips_.end()) longest = std::max(longest, at->second);
  }
  dispatcher_.OnRoundTrip(longest);
}

void RegisterShell::OnVoterLost(const std::string& node) {
  if (coordinator_) coordinator_->OnVoterLost(node);
  for (const VoterId& voter : order_) {
    if (voter.node == node) Do(dispatcher_.OnVoterLost(self_.Now(), voter));
  }
}

void RegisterShell::OnCommandReplies(const std::string& node, Frame& frame) {
  auto answers = DecodeAnswers(BytesOf(frame));
  if (!answers.ok()) return;
  std::vector<Coordinator::Answer> relayed;
  for (CommandAnswer& answer : *answers) {
    if ((answer.id & kRelayed) == 0) continue;
    relayed.push_back({(answer.id & ~kRelayed) >> kRelayedIdBits,
                       {answer.id & kRelayedIdMax, answer.version, answer.status}});
  }
  AnswerAll(std::move(relayed));
  OnDone(*answers, node);  // Ignores the relayed answers, because no own command has their ids.
}

void RegisterShell::OnHeard(const std::string& node) {
  if (!order_.empty() && order_.front().node == node) heard_first_ = self_.Now();
}

void RegisterShell::Do(CommandDispatcher::Effects effects) {
  for (auto& send : effects.send) {
    if (send.to.node == self_.name()) {
      Later([this, items = std::move(send.items)]() mutable {
        TakeCommands(kOurselves, std::move(items));
      });
      continue;
    }
    capnp::MallocMessageBuilder out;
    auto carried = out.initRoot<control::Carried>();
    SetBytes(Encode(send.items), carried);
    // A request without a command shows that the voters can be reached, also with a full packet.
    if (!send.items.front().command) FillPacket(out);
    carried.setPassOn(!IsFirst() && self_.Now() - heard_first_ >= DispatcherOptions().retry_min);
    // If sending fails, the dispatcher soon sends the commands to the next voter.
    (void)links_.Send(send.to.node, control::KIND_COMMANDS, out);
  }
  for (const CommandAnswer& done : effects.done) {
    auto it = waiters_.find(done.id);
    if (it == waiters_.end()) continue;
    // Store a version of at least 1, because a waiter's version 0 means "no answer yet". A failed
    // command may have `done.version` 0. Its error is in `done.status`.
    it->second.version = std::max<uint64_t>(done.version, 1);
    it->second.status = done.status;
  }
  if (!effects.done.empty()) ResolveWaiters();
  SetAlarm();
}

void RegisterShell::OnDone(const std::vector<CommandAnswer>& done, const std::string& node) {
  uint64_t newest = 0;
  for (const CommandAnswer& answer : done) newest = std::max(newest, answer.version);
  Do(dispatcher_.OnAnswers(self_.Now(), done));
  if (newest > maps_.version()) owner_.NeedMap(node, newest);
}

// Wakes the callers whose commands have been answered. If a command has succeeded, its caller first
// waits until this node's cluster map contains the change, but at most until its deadline.
void RegisterShell::ResolveWaiters() {
  const absl::Time now = self_.Now();
  std::vector<Waiter> ready;
  for (auto it = waiters_.begin(); it != waiters_.end();) {
    Waiter& waiter = it->second;
    const bool shown =
        waiter.version != 0 && (waiter.version <= maps_.version() || !waiter.status.ok());
    if (!shown && waiter.version != 0 && waiter.deadline <= now) {
      waiter.status = absl::DeadlineExceededError("done, but its map did not arrive in time");
    } else if (!shown) {
      ++it;
      continue;
    }
    ready.push_back(std::move(waiter));
    it = waiters_.erase(it);
  }
  for (Waiter& waiter : ready) waiter.fulfiller->fulfill(std::move(waiter.status));
}

// ---- Time.

void RegisterShell::Wake() {
  const absl::Time now = self_.Now();
  if (coordinator_ && coordinator_->wake() <= now) Do(coordinator_->Tick(now));
  if (dispatcher_.wake() <= now) Do(dispatcher_.Tick(now));
  ResolveWaiters();
  SetAlarm();
}

void RegisterShell::SetAlarm() {
  absl::Time at = dispatcher_.wake();
  if (coordinator_) at = std::min(at, coordinator_->wake());
  for (const auto& [id, waiter] : waiters_) {
    if (waiter.version != 0) at = std::min(at, waiter.deadline);
  }
  alarm_.Set(at);
}

}  // namespace troupe
