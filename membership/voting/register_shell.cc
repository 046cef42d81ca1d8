#include "troupe/membership/voting/register_shell.h"

#include <algorithm>
#include <utility>

#include "troupe/membership/control.capnp.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/register.codec.h"
#include "troupe/rpc/full_packet.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr size_t kJudgingMax = 256;  // How many Join commands may be checked at once.
// If this node cannot get a command accepted by a quorum itself, it passes the command on to other
// voters. This is the time limit for that.
constexpr absl::Duration kPassOnLimit = absl::Seconds(1);

// An AskerId says who has sent a command, and is normally the number of the sender's link. This id
// is for commands of this node itself. Links are numbered from 1 upwards, so none ever gets it.
constexpr Coordinator::AskerId kOurselves = ~Coordinator::AskerId{0};

// A voter may relay the commands of several nodes on one link, so their ids must not collide. A
// relayed id consists of this bit, the number of the sender's link, and the sender's own id in the
// lowest kRelayedIdBits bits.
constexpr uint64_t kRelayed = uint64_t{1} << 63;
constexpr int kRelayedIdBits = 39;
constexpr uint64_t kRelayedIdMax = (uint64_t{1} << kRelayedIdBits) - 1;

// The time limit of a call to a voter. The proposer and the dispatcher ask again much sooner, but
// can still use a late answer.
constexpr absl::Duration kLateAnswerLimit = absl::Seconds(30);
// A call is answered only when all its commands are decided. So it carries few enough to fit into
// one proposal, together with those of other nodes.
constexpr size_t kCommandsPerCall = 16;

// Returns true for a Join that comes from the joining process itself, and so still has to be
// checked. A Join from any other sender was passed on by a voter that has checked it.
bool IsUnjudged(const CommandItem& item, Id128 sender) {
  const auto* command = item.command ? std::get_if<Join>(&*item.command) : nullptr;
  return command != nullptr && command->nonce == sender;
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

kj::Promise<void> RegisterShell::OnVoterRequest(wire::VoterRequest::Reader in,
                                                control::Peer::VoteResults::Builder out) {
  auto message = codec::Read<AddressedRequest>(in);
  if (!message.ok()) {
    self_.log().Warning("voter request not understood", {{"reason", message.status().ToString()}});
    return kj::READY_NOW;
  }
  const VoterId ours = self_.voter();
  if (message->to != ours) return kj::READY_NOW;  // Meant for an earlier process of this name.
  if (!VotesIn(message->generation)) return kj::READY_NOW;
  if (maps_.map() != nullptr && AreForked(message->history, HistoryOf(*maps_.map())))
    return kj::READY_NOW;
  voter_.Enter(message->generation);
  auto voted = kj::newPromiseAndFulfiller<std::optional<VoterReply>>();
  auto fulfiller = std::make_shared<decltype(voted.fulfiller)>(kj::mv(voted.fulfiller));
  voter_.Vote(message->request,
              [fulfiller](auto reply) { (*fulfiller)->fulfill(std::move(reply)); });
  if (coordinator_) Do(coordinator_->Overhear(self_.Now(), message->request));
  return voted.promise.then([ours, out](std::optional<VoterReply>&& reply) mutable {
    if (reply) Write(AddressedReply{ours, *std::move(reply)}, out.initReply());
  });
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
    options.reaches = [this](const VoterId& voter) { return owner_.Reaches(voter); };
    coordinator_ = std::make_unique<Coordinator>(
        RegisterProposer(self_.name(), self_.nonce, maps_.value(),
                         self_.host.random().Fork("proposer"), timings),
        options);
    coordinator_->SetFirst(IsFirst());
  } else {
    coordinator_->OnMap(*maps_.map());
  }
  // Tell this node's own voter the chosen value, so that the voter can answer proposers that do not
  // know it yet (P2.3).
  if (VotesIn(maps_.map()->generation)) {
    voter_.Vote(ChosenNotice{{}, maps_.value()}, [](auto&&) {});
  }
  ResolveWaiters();
}

void RegisterShell::Send(const RegisterProposer::Send& send) {
  if (send.to == self_.voter()) {
    Later([this, send] {
      if (!VotesIn(maps_.map()->generation)) return;
      voter_.Vote(send.request, [this, send](std::optional<VoterReply> reply) {
        Later([this, send, reply = std::move(reply)] { OnVoted(send, reply); });
      });
    });
    return;
  }
  const std::string& node = send.to.node;
  auto request = links_.To(node).voteRequest();
  Write(AddressedRequest{send.to, send.request, maps_.map()->generation, HistoryOf(*maps_.map())},
        request);
  auto take = [this, send](auto&& results) {
    if (!results.hasReply()) return OnVoted(send, std::nullopt);
    auto message = codec::Read<AddressedReply>(results.getReply());
    if (message.ok() && message->from == send.to) OnVoted(send, message->reply);
  };
  auto fail = [this, send](kj::Exception&&) { OnVoted(send, std::nullopt); };
  tasks_.add(links_.Call(node, request, kLateAnswerLimit).then(kj::mv(take), kj::mv(fail)));
}

void RegisterShell::OnVoted(const RegisterProposer::Send& send,
                            const std::optional<VoterReply>& reply) {
  if (reply) return Do(coordinator_->OnReply(self_.Now(), send.to, *reply));
  coordinator_->OnDropped(self_.Now(), send);
  SetAlarm();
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

void RegisterShell::AnswerAll(std::vector<Coordinator::Answer> answers) {
  Answers own;
  for (auto& [asker, answer] : answers) {
    if (asker == kOurselves) {
      own.push_back(std::move(answer));
    } else if (auto waiting = undecided_.extract({asker, answer.id})) {
      waiting.mapped()->fulfill({std::move(answer)});
    }
  }
  if (!own.empty()) Later([this, own = std::move(own)] { OnDone(own, self_.name()); });
}

void RegisterShell::Refuse(Coordinator::AskerId asker, uint64_t id, const std::string& why) {
  AnswerAll({{asker, {id, 0, absl::UnavailableError(why)}}});
}

kj::Promise<void> RegisterShell::OnCommands(LinkNumber from, Id128 sender,
                                            control::Peer::SubmitParams::Reader in,
                                            wire::CommandReplies::Builder out) {
  const size_t count = in.getBatch().getCommands().size();
  auto batch = count > kCommandsPerCall ? codec::TooMany("commands", count, kCommandsPerCall)
                                        : codec::Read<CommandBatch>(in.getBatch());
  if (!batch.ok()) {
    self_.log().Warning("commands not understood", {{"reason", batch.status().ToString()}});
    return ToException(batch.status());
  }
  auto decided = in.getPassOn() ? Relay(from, sender, std::move(batch->items))
                                : Decide(from, sender, std::move(batch->items));
  return decided.then([out, refusals = std::move(batch->refusals)](Answers&& answers) {
    answers.insert(answers.end(), refusals.begin(), refusals.end());
    Write(CommandReplies{std::move(answers)}, out);
  });
}

// Has this node's own Coordinator propose the commands of another node, and collects the answers.
kj::Promise<RegisterShell::Answers> RegisterShell::Decide(LinkNumber from, Id128 sender,
                                                          std::vector<CommandItem> items) {
  kj::Vector<kj::Promise<Answers>> each;  // Each has one answer, or none.
  std::vector<CommandItem> fresh;
  for (CommandItem& item : items) {
    if (undecided_.contains({from, item.id})) continue;  // An earlier call gets the answer.
    auto answer = kj::newPromiseAndFulfiller<Answers>();
    undecided_[{from, item.id}] = kj::mv(answer.fulfiller);
    each.add(kj::mv(answer.promise));
    fresh.push_back(std::move(item));
  }
  TakeCommands(from, sender, std::move(fresh));
  return kj::joinPromises(each.releaseAsArray()).then([](kj::Array<Answers>&& parts) {
    Answers all;
    for (const Answers& part : parts) all.insert(all.end(), part.begin(), part.end());
    return all;
  });
}

// Sends the commands of a node that does not reach the coordinator to the proposer to which this
// voter yields, if there is one (P2.7). Commands are relayed only once. A Join is judged here
// first, because the proposer could not dial its node.
kj::Promise<RegisterShell::Answers> RegisterShell::Relay(LinkNumber from, Id128 sender,
                                                         std::vector<CommandItem> items) {
  const std::string proposer = coordinator_ ? coordinator_->YieldsTo(self_.Now()) : "";
  const auto fits = [sender](const CommandItem& item) {
    return item.id <= kRelayedIdMax && !IsUnjudged(item, sender);
  };
  if (links_.PeerOf(proposer) == nullptr || from >= kRelayed >> kRelayedIdBits ||
      !std::ranges::all_of(items, fits)) {
    return Decide(from, sender, std::move(items));
  }
  for (CommandItem& item : items) item.id |= kRelayed | from << kRelayedIdBits;
  return RunIn(tasks_, Submit(proposer, items, Forwarding::kDirect)).then([](Answers&& answers) {
    for (CommandAnswer& answer : answers) answer.id &= kRelayedIdMax;
    return std::move(answers);
  });
}

void RegisterShell::TakeCommands(Coordinator::AskerId asker, Id128 sender,
                                 std::vector<CommandItem> items) {
  if (!coordinator_) {
    for (const auto& item : items) Refuse(asker, item.id, "this node has no cluster map yet");
    return;
  }
  std::vector<CommandItem> ready;
  for (CommandItem& item : items) {
    if (IsUnjudged(item, sender)) {
      TakeJoin(asker, std::move(item));
    } else {
      ready.push_back(std::move(item));
    }
  }
  if (!ready.empty()) Do(coordinator_->OnCommands(self_.Now(), asker, std::move(ready)));
}

// Checks the Join command of a process that wants to become a member. The process retries the
// command while it waits. This function drops the repetitions while the first command is being
// checked.
void RegisterShell::TakeJoin(Coordinator::AskerId asker, CommandItem item) {
  const auto& command = std::get<Join>(*item.command);
  if (judging_.size() >= kJudgingMax) {
    return Refuse(asker, item.id, "too many nodes join at once");
  }
  const Id128 nonce = command.nonce;
  if (!judging_.insert(nonce).second) {
    if (auto waiting = undecided_.extract({asker, item.id})) waiting.mapped()->fulfill({});
    return;
  }
  auto judging = owner_.JudgeJoin(command).catch_([](kj::Exception&& e) {
    return Judgement{{}, {}, Words(e)};
  });
  auto judged = judging.then([this, asker, id = item.id](auto&& judgement) {
    if (judgement.refusal) return Refuse(asker, id, *judgement.refusal);
    // The proposer to which this voter yields may never pause, so send the commands there, too.
    if (!coordinator_->YieldsTo(self_.Now()).empty()) {
      for (const Command& first : judgement.first) PassOn(first);
      PassOn(judgement.command);
    }
    Propose(std::move(judgement.first));
    std::vector<CommandItem> items;
    items.push_back({id, std::move(judgement.command)});
    Do(coordinator_->OnCommands(self_.Now(), asker, std::move(items)));
  });
  tasks_.add(judged.attach(kj::defer([this, nonce] { judging_.erase(nonce); })));
}

void RegisterShell::Propose(std::vector<Command> commands) {
  if (!coordinator_ || commands.empty()) return;
  if (!coordinator_->reaches_quorum() || coordinator_->IsOverdue(self_.Now())) {
    // This node's recent proposals have reached no quorum, but another voter may be able to reach
    // one. So use Execute(), which tries this node first, and then the other voters.
    for (Command& command : commands) PassOn(std::move(command));
    return;
  }
  std::vector<CommandItem> items;
  for (Command& command : commands) items.push_back({0, std::move(command)});
  Do(coordinator_->OnCommands(self_.Now(), Coordinator::kNobody, std::move(items)));
}

// Sends `command` to the voters, unless an equal command still waits for their answer. Its
// author retries it until the cluster map shows its effect.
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
  undecided_.erase(undecided_.lower_bound({link, 0}), undecided_.lower_bound({link + 1, 0}));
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

// Calls a voter, and gives its answers to the dispatcher, which ignores those of relayed commands.
// If the call fails, there are no answers, and the commands soon go to the next voter.
kj::Promise<RegisterShell::Answers> RegisterShell::Submit(const std::string& node,
                                                          std::span<const CommandItem> items,
                                                          Forwarding forwarding) {
  auto request = links_.To(node).submitRequest();
  Write(items, request.initBatch());
  request.setPassOn(forwarding == Forwarding::kMayBePassedOn);
  // A request without a command tests whether this node can reach the voters. The padding makes it
  // fail on a link that loses full packets.
  if (!items.empty() && !items.front().command) request.initPadding(kFullPacketBytes);
  auto take = [this, node](auto&& replies) {
    Answers answers = codec::Read<CommandReplies>(replies).value_or(CommandReplies()).replies;
    if (!answers.empty()) OnDone(answers, node);
    return answers;
  };
  return links_.Call(node, request, kLateAnswerLimit).then(kj::mv(take), [](kj::Exception&&) {
    return Answers();
  });
}

void RegisterShell::OnHeard(const std::string& node) {
  if (!order_.empty() && order_.front().node == node) heard_first_ = self_.Now();
}

void RegisterShell::Do(CommandDispatcher::Effects effects) {
  for (auto& send : effects.send) {
    if (send.to.node == self_.name()) {
      Later([this, items = std::move(send.items)]() mutable {
        TakeCommands(kOurselves, self_.nonce, std::move(items));
      });
      continue;
    }
    const bool unheard = !IsFirst() && self_.Now() - heard_first_ >= DispatcherOptions().retry_min;
    const Forwarding forwarding = unheard ? Forwarding::kMayBePassedOn : Forwarding::kDirect;
    for (std::span rest(send.items); !rest.empty();) {
      const size_t count = std::min(rest.size(), kCommandsPerCall);
      tasks_.add(Submit(send.to.node, rest.first(count), forwarding).ignoreResult());
      rest = rest.subspan(count);
    }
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
      waiter.status =
          absl::DeadlineExceededError("done, but its cluster map did not arrive in time");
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
