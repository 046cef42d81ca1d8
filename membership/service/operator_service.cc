#include "troupe/membership/service/operator_service.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "troupe/membership/control.codec.h"
#include "troupe/membership/joining/seen_map.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/removal.h"
#include "troupe/membership/register/register_codec.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr size_t kUnderWayMax = 16;  // How many requests of operators may run at once.
// The time for the answer to be sent before the node ends.
constexpr absl::Duration kAnswerFirst = absl::Milliseconds(20);
// How often a recovery looks whether the running one has ended.
constexpr absl::Duration kAwaitTurn = absl::Milliseconds(100);
constexpr absl::Duration kQuorumLimit = absl::Seconds(3);
constexpr absl::Duration kCommandLimit = absl::Seconds(5);
constexpr absl::Duration kSurveyLimit = absl::Seconds(2);
// If the voters have lost their quorum, a node may try to recover the register (the consensus state
// that holds the cluster map). A node that has joined one such attempt refuses the attempts of
// other nodes for this long.
constexpr absl::Duration kTakesPart = absl::Seconds(30);
// How long to wait before shards are declared lost, so that an old primary has stopped answering
// calls by then. A cut-off primary that is its shard's only in-sync replica may go on answering for
// up to 2 s after it last heard from a quorum of the voters (P3.13). The other 0.5 s allow for
// clock drift.
constexpr absl::Duration kLoneAnswers = absl::Milliseconds(2500);

OperatorReply Refusal(const std::string& why) {
  return troupe::Refusal(absl::FailedPreconditionError(why));
}

const char* Words(ShardState state) {
  switch (state) {
    case ShardState::kActive:
      return "served by a primary";
    case ShardState::kNoPrimary:
      return "without a primary, as its replicas may come back (see `troupe declare-lost`)";
    case ShardState::kLost:
      return "LOST";
  }
  return "?";
}

absl::StatusOr<SurvivorState> ReadSurvivorState(const std::string& node,
                                                control::SurveyAnswer::Reader in) {
  if (in.getRefused().size() > 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", node, " refuses: ", in.getRefused().cStr()));
  }
  auto survivor = codec::Read<SurvivorState>(in);
  if (!survivor.ok()) return survivor;
  survivor->node = node;
  if (in.getMap().size() > 0) {
    auto map = DecodeClusterState(codec::AsStd(in.getMap()));
    if (!map.ok()) return map.status();
    survivor->map = std::make_shared<const ClusterState>(*std::move(map));
  }
  auto stored = DecodeStoredAcceptor(codec::AsStd(in.getAcceptor()));
  if (!stored.ok()) return stored.status();
  survivor->acceptor = std::move(stored->state);
  return survivor;
}

// A node on a copied data directory waits this long before it first tries to recover the cluster
// from a lost quorum. The recovery may turn out to be needless: meanwhile the node with the
// original directory may start, or the other voters may form a quorum.
constexpr absl::Duration kFirstLook = absl::Seconds(2);
// Members try to recover the cluster from a lost quorum one after the other, in the order of their
// names. This is the time between their attempts. If two members tried at once, each would refuse
// the other's attempt for a while.
constexpr absl::Duration kApart = absl::Seconds(1);
constexpr absl::Duration kLookAgain = absl::Seconds(5);
constexpr absl::Duration kSurvivorAskLimit = absl::Seconds(1);

// A removal takes at most two changes of the voters, each of two steps, and RemoveNode. The other
// steps are for commands that the coordinator's own changes have overtaken.
constexpr int kRemovalStepsMax = 12;
constexpr absl::Duration kRemovalStepLimit = absl::Seconds(5);
constexpr absl::Duration kRemovalAgain = absl::Milliseconds(100);

absl::Status NoSuchNode(const ClusterState& map, const std::string& name) {
  std::vector<std::string> down;
  for (const NodeEntry& node : map.nodes) {
    if (node.state == NodeState::kDown) down.push_back(node.name);
  }
  return absl::NotFoundError(
      absl::StrCat("the cluster has no node named \"", name,
                   "\"; nodes that are down: ", down.empty() ? "none" : absl::StrJoin(down, ", ")));
}

// Returns what an operator must know before `node` is removed, or an empty text.
std::string RisksOfRemoval(const ClusterState& map, const NodeEntry& node) {
  std::vector<std::string> risks;
  if (const auto min_isr = LoweredMinIsr(map, node); min_isr == 1u) {
    risks.push_back(absl::StrCat(
        "without node ", node.name,
        ", min_isr falls to 1: a single replica may then answer calls, and these are lost with "
        "that one node. To keep min_isr, first start another node"));
  } else if (min_isr) {
    risks.push_back(absl::StrCat("without node ", node.name, ", min_isr falls to ", *min_isr,
                                 ": fewer replicas then have each answered call. To keep min_isr, "
                                 "first start another node"));
  }
  if (HasForkedReplica(map, node.boot)) {
    risks.push_back(absl::StrCat("node ", node.name,
                                 " has answered calls that forked shards lack, and they would be "
                                 "lost: see `troupe resolve-fork`"));
  }
  return absl::StrJoin(risks, "; ");
}

}  // namespace

OperatorService::OperatorService(Self& self, ControlLinks& links, GossipShell& gossip,
                                 MapStore& maps, RegisterShell& shell, Owner& owner)
    : self_(self),
      links_(links),
      gossip_(gossip),
      maps_(maps),
      shell_(shell),
      owner_(owner),
      tasks_(self.log(), "an operator's request failed") {}

kj::Promise<OperatorReply> OperatorService::OnRequest(const Introduction& peer,
                                                      OperatorRequest request) {
  const auto& judge = self_.options.why_no_operator;
  const std::string refusal = judge ? judge(peer.certificate) : "";
  if (!refusal.empty()) return Refusal(absl::PermissionDeniedError(refusal));
  if (under_way_ >= kUnderWayMax) {
    return Refusal(absl::ResourceExhaustedError("too many requests of operators under way"));
  }
  auto outcome = Perform(std::move(request)).catch_([](kj::Exception&& e) {
    return Refusal(absl::UnavailableError(troupe::Words(e)));
  });
  ++under_way_;
  return RunIn(tasks_, outcome.attach(kj::defer([this] { --under_way_; })));
}

kj::Promise<OperatorReply> OperatorService::Perform(OperatorRequest request) {
  if (request.kind == OperatorRequest::Kind::kEnd) return End();
  if (request.kind == OperatorRequest::Kind::kConfirmClock) return owner_.ConfirmClock();
  if (maps_.map() == nullptr)
    return Refusal("this node has no cluster map: it is in no cluster yet");
  if (request.kind == OperatorRequest::Kind::kNewGeneration)
    return FoundGeneration(Asker::kOperator);
  return shell_.Execute(std::nullopt, kQuorumLimit)
      .then([this, request = std::move(request)](
                absl::Status&& read) mutable -> kj::Promise<OperatorReply> {
        if (!read.ok()) {
          return Refusal(absl::UnavailableError(
              absl::StrCat("no majority of the voters answers (", std::string(read.message()),
                           "); if they are lost for good, see `troupe recover --node`")));
        }
        if (request.kind == OperatorRequest::Kind::kDeclareLost) {
          return DeclareShardsLost(std::move(request.shards));
        }
        if (request.kind == OperatorRequest::Kind::kRemoveNode)
          return Remove(std::move(request), 0);
        if (request.kind == OperatorRequest::Kind::kRaiseLevel) return Raise(request.level);
        if (request.kind == OperatorRequest::Kind::kResolveFork) return ResolveFork(request.node);
        if (request.kind == OperatorRequest::Kind::kSetMemo)
          return Execute({std::move(request.memo)}, {});
        return RecoverShards(std::move(request.shards));
      });
}

kj::Promise<OperatorReply> OperatorService::End() {
  if (!self_.options.end) return Refusal("operators cannot stop the program of this node");
  // The answer is sent before the node ends.
  tasks_.add(
      self_.host.timer().afterDelay(KjWait(kAnswerFirst)).then([this] { self_.options.end(); }));
  return OperatorReply{absl::OkStatus(), {}, maps_.version(), 0};
}

OperatorReply OperatorService::Done(std::vector<ShardId> shards) const {
  return {absl::OkStatus(), std::move(shards), maps_.version(), maps_.map()->generation,
          maps_.map()->format_level};
}

kj::Promise<OperatorReply> OperatorService::Raise(uint32_t level) {
  const ClusterState& map = *maps_.map();
  if (level == 0) level = HighestLevelOfMembers(map);
  if (level < map.format_level) {
    return Refusal(absl::StrCat("the cluster has format level ", map.format_level,
                                ", which never falls: to go back, restore a backup from before "
                                "into a new cluster"));
  }
  return Execute({RaiseLevel{level}}, {});
}

// ---- Shards

kj::Promise<OperatorReply> OperatorService::RecoverShards(std::vector<ShardId> shards) {
  const ClusterState& map = *maps_.map();
  if (shards.empty()) {
    for (ShardId id = 0; id < map.shards.size(); ++id) {
      if (map.shards[id].state == ShardState::kLost) shards.push_back(id);
    }
    if (shards.empty()) return Refusal("no shard is LOST: there is nothing to recover");
  }
  std::vector<Command> commands;
  for (ShardId id : shards) {
    if (id >= map.shards.size()) {
      return Refusal(absl::StrCat("there is no shard ", id, ", only 0..", map.shards.size() - 1));
    }
    if (map.shards[id].state != ShardState::kLost) {
      return Refusal(
          absl::StrCat("shard ", id, " is not LOST, it is ", Words(map.shards[id].state)));
    }
    commands.push_back(Recover{id, map.shards[id].lineage});
  }
  self_.log().Warning("an operator recovers lost shards, empty", {{"shards", shards.size()}});
  return Execute(std::move(commands), std::move(shards));
}

kj::Promise<OperatorReply> OperatorService::ResolveFork(const std::string& keep) {
  const ClusterState& map = *maps_.map();
  std::vector<ReplicaId> kept;
  for (const auto name : absl::StrSplit(keep, ',', absl::SkipEmpty())) {
    const NodeEntry* node = map.FindNode(std::string(name));
    if (node == nullptr || !HasForkedReplica(map, node->boot))
      return Refusal(absl::StrCat("no node ", name, " has a forked replica: see `troupe status`"));
    if (node->state != NodeState::kUp)
      return Refusal(absl::StrCat("node ", name, " is ", Name(node->state), ": start it first"));
    kept.push_back(node->boot);
  }
  std::vector<Command> commands;
  std::vector<ShardId> shards;
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const ShardEntry& shard = map.shards[id];
    const auto first = std::ranges::find_first_of(kept, shard.forked);
    if (shard.forked.empty() || (!kept.empty() && first == kept.end())) continue;
    commands.push_back(SettleFork{id, shard.settled, kept.empty() ? 0 : *first});
    shards.push_back(id);
  }
  if (shards.empty()) return Refusal("no shard is forked: there is nothing to resolve");
  self_.log().Warning("an operator resolves a fork",
                      {{"shards", shards.size()}, {"keep", keep.empty() ? "current" : keep}});
  return Execute(std::move(commands), std::move(shards));
}

kj::Promise<OperatorReply> OperatorService::DeclareShardsLost(std::vector<ShardId> shards) {
  const ClusterState& map = *maps_.map();
  if (shards.empty()) return Refusal("name the shards whose replicas will not come back");
  std::vector<Command> commands;
  for (ShardId id : shards) {
    if (id >= map.shards.size()) {
      return Refusal(absl::StrCat("there is no shard ", id, ", only 0..", map.shards.size() - 1));
    }
    const ShardEntry& shard = map.shards[id];
    if (shard.state != ShardState::kNoPrimary) {
      return Refusal(absl::StrCat("shard ", id, " is ", Words(shard.state),
                                  "; only one without a primary can be declared lost"));
    }
    commands.push_back(DeclareLost{id, shard.lineage, shard.epoch});
  }
  self_.log().Warning("an operator declares shards lost", {{"shards", shards.size()}});
  // Waits until any cut-off primary has stopped answering calls, and then declares the shards lost.
  // If a replica of a shard comes back during the wait, the shard gets a new epoch. The DeclareLost
  // command names the old epoch, so it then has no effect on that shard.
  return self_.host.timer()
      .afterDelay(KjWait(kLoneAnswers))
      .then([this, commands = std::move(commands), shards = std::move(shards)]() mutable {
        return Execute(std::move(commands), std::move(shards));
      });
}

kj::Promise<OperatorReply> OperatorService::Execute(std::vector<Command> commands,
                                                    std::vector<ShardId> shards) {
  auto outcomes = kj::heapArrayBuilder<kj::Promise<absl::Status>>(commands.size());
  for (Command& command : commands) {
    outcomes.add(shell_.Execute(std::move(command), kCommandLimit));
  }
  return kj::joinPromises(outcomes.finish())
      .then([this, shards = std::move(shards)](kj::Array<absl::Status>&& outcomes) mutable {
        for (absl::Status& outcome : outcomes) {
          if (!outcome.ok()) return Refusal(std::move(outcome));
        }
        return Done(std::move(shards));
      });
}

// ---- The next generation

kj::Promise<OperatorReply> OperatorService::FoundGeneration(Asker asker) {
  if (founding_) {
    // A node on a copied directory tries again and again. Delay its next try, so that the
    // operator's request gets its turn.
    look_after_copies_at_ = std::max(look_after_copies_at_, self_.Now() + 2 * kAwaitTurn);
    return self_.host.timer().afterDelay(KjWait(kAwaitTurn)).then([this, asker] {
      return FoundGeneration(asker);
    });
  }
  founding_ = true;
  return shell_.Execute(std::nullopt, kQuorumLimit)
      .then([this, asker](absl::Status&& read) -> kj::Promise<OperatorReply> {
        // A quorum of the voters has answered, so there is no lost quorum to recover from.
        if (read.ok() && asker == Asker::kCopies) return Done({});
        if (read.ok()) {
          return Refusal(absl::StrCat("a majority of the voters answers, with cluster map version ",
                                      maps_.version(), ": the cluster needs no recovery"));
        }
        return Survey(asker);
      })
      .attach(kj::defer([this] { founding_ = false; }));
}

bool OperatorService::TakePart(const std::string& founder, uint64_t generation) {
  const bool other = takes_part_with_ != founder && self_.Now() < takes_part_until_;
  if (other) return false;
  takes_part_with_ = founder;
  takes_part_until_ = self_.Now() + kTakesPart;
  tried_ = std::max(tried_, generation);
  return true;
}

uint64_t OperatorService::Tried() const {
  const ValuePtr& accepted = shell_.voter().state().value;
  if (accepted == nullptr) return tried_;
  const auto state = StateOf(*accepted);
  return state.ok() ? std::max(tried_, state->generation) : tried_;
}

SurvivorState OperatorService::OwnSurvivorState() const {
  return {self_.name(),  self_.nonce,   maps_.map(), shell_.voter().state(),
          self_.storage, self_.copy_of, self_.nonces};
}

// Asks every node that seems alive what it knows about the cluster. Fails if one of these nodes
// does not answer, because the recovered cluster would mark that node down, and its replicas of
// shards would be lost.
kj::Promise<OperatorReply> OperatorService::Survey(Asker asker) {
  const uint64_t generation = std::max(maps_.map()->generation, Tried()) + 1;
  if (!TakePart(self_.name(), generation)) {
    return Refusal(
        absl::StrCat("node ", takes_part_with_, " is recovering the cluster: ask that one"));
  }
  kj::Vector<kj::Promise<absl::StatusOr<SurvivorState>>> answers;
  for (const Member& member : gossip_.swim().Members()) {
    if (member.state != MemberState::kAlive || member.id.name == self_.name()) continue;
    answers.add(AskSurvivor(member.id.name, generation));
  }
  return kj::joinPromises(answers.releaseAsArray())
      .then([this, generation, asker](
                kj::Array<absl::StatusOr<SurvivorState>>&& answers) -> kj::Promise<OperatorReply> {
        std::vector<SurvivorState> survivors = {OwnSurvivorState()};
        for (auto& answer : answers) {
          if (!answer.ok()) return Refusal(answer.status());
          survivors.push_back(*std::move(answer));
        }
        return FoundFrom(std::move(survivors), generation, asker);
      });
}

kj::Promise<absl::StatusOr<SurvivorState>> OperatorService::AskSurvivor(std::string node,
                                                                        uint64_t generation) {
  auto request = links_.To(node).surveyRequest();
  request.setGeneration(generation);
  return links_.Call(node, request, kSurveyLimit)
      .then([this, node](auto&& in) {
        tried_ = std::max(tried_, in.getTried());  // The next attempt uses a higher generation.
        return ReadSurvivorState(node, in);
      })
      .catch_([node](kj::Exception&& e) -> absl::StatusOr<SurvivorState> {
        return absl::UnavailableError(
            absl::StrCat("node ", node, " seems alive but does not say what it knows (",
                         troupe::Words(e), "); ask again when it is found dead, or answers"));
      });
}

void OperatorService::OnSurvey(const Introduction& peer, uint64_t wanted,
                               control::SurveyAnswer::Builder out) {
  const uint64_t generation = maps_.map() == nullptr ? 0 : maps_.map()->generation;
  if (wanted <= generation) {
    out.setRefused("the cluster has been recovered already");
  } else if (wanted <= Tried()) {
    out.setTried(Tried());
    out.setRefused("an earlier recovery was interrupted: ask again");
  } else if (!TakePart(peer.node, wanted)) {
    out.setRefused(
        absl::StrCat("it takes part in a recovery from node ", takes_part_with_).c_str());
  } else {
    Write(OwnSurvivorState(), out);
    if (maps_.map() != nullptr) out.setMap(codec::AsKj(maps_.value()->contents));
    out.setAcceptor(codec::AsKj(Encode(StoredAcceptor{self_.voter(), shell_.voter().state()})));
  }
}

kj::Promise<OperatorReply> OperatorService::FoundFrom(std::vector<SurvivorState> survivors,
                                                      uint64_t generation, Asker asker) {
  auto newest = NewestOf(survivors);
  if (!newest.ok()) return Refusal(newest.status());
  if (asker == Asker::kOperator) return Found(*newest, std::move(survivors), generation);
  return CheckCopies(*newest, survivors)
      .then([this, newest = *std::move(newest), survivors = std::move(survivors),
             generation](absl::Status&& all) mutable -> kj::Promise<OperatorReply> {
        if (!all.ok()) return Refusal(std::move(all));
        return Found(newest, std::move(survivors), generation);
      });
}

kj::Promise<OperatorReply> OperatorService::Found(const ClusterState& newest,
                                                  std::vector<SurvivorState> survivors,
                                                  uint64_t generation) {
  auto next = NextGeneration(newest, generation, self_.AsFounder(), survivors);
  if (!next.ok()) return Refusal(next.status());
  std::vector<ShardId> lost;
  for (ShardId id = 0; id < next->shards.size(); ++id) {
    if (next->shards[id].state == ShardState::kLost) lost.push_back(id);
  }
  ValuePtr value = ValueOf(*next);
  return shell_.voter()
      .AcceptFounding(BallotAbove(survivors, self_.AsFounder()), value)
      .then([this, value, lost = std::move(lost)](bool accepted) mutable {
        if (!accepted) return Refusal("a vote came in between: ask again");
        self_.log().Warning("the cluster is recovered from this node",
                            {{"version", value->version}, {"lost_shards", lost.size()}});
        owner_.OnRecovered(value);
        return Done(std::move(lost));
      });
}

// ---- Clusters whose data directories were all copied or moved
//
// A node on a copied data directory must not vote in place of the original node, so the voters have
// no quorum. The cluster can continue once every member runs on its copied directory, and no
// original node answers. Then the copied directories hold all data that exists.

void OperatorService::LookAfterCopies() {
  const bool copy = !self_.copy_of.IsZero() && self_.boot == 0 && !self_.leaving;
  if (!copy || maps_.map() == nullptr) {
    copies_wait_for_.clear();
    return;
  }
  const absl::Time now = self_.Now();
  if (look_after_copies_at_ == absl::InfinitePast()) {
    const auto& nodes = maps_.map()->nodes;
    const auto before = std::ranges::count_if(
        nodes, [&](const NodeEntry& node) { return node.name < self_.name(); });
    look_after_copies_at_ = now + kFirstLook + kApart * before;
  }
  if (now < look_after_copies_at_ || founding_) return;
  look_after_copies_at_ = now + kLookAgain;
  std::vector<std::string> missing;
  const auto seen = gossip_.swim().Members();
  for (const NodeEntry& node : maps_.map()->nodes) {
    const bool there = std::ranges::any_of(seen, [&](const Member& member) {
      return member.id.name == node.name && member.state == MemberState::kAlive;
    });
    if (!there && node.state != NodeState::kLeft) missing.push_back(node.name);
  }
  if (!missing.empty()) {
    return SayWhatCopiesWaitFor(absl::StrCat("start ", absl::StrJoin(missing, ", "), " too"));
  }
  tasks_.add(FoundGeneration(Asker::kCopies).then([this](OperatorReply&& reply) {
    if (reply.status.ok() || self_.boot != 0) return;
    SayWhatCopiesWaitFor(std::string(reply.status.message()));
  }));
}

void OperatorService::SayWhatCopiesWaitFor(const std::string& what) {
  if (what == copies_wait_for_) return;
  copies_wait_for_ = what;
  self_.log().Warning(
      "this node is on a copied data directory, or has lost its vote, and reaches no majority: the "
      "cluster continues by itself "
      "as soon as all its nodes are running, and none of the original nodes; if nodes are lost for "
      "good, run `troupe recover --node`",
      {{"now", what}});
}

kj::Promise<absl::Status> OperatorService::CheckCopies(
    const ClusterState& newest, const std::vector<SurvivorState>& survivors) {
  const std::vector<std::string> missing = WithoutDisk(newest, survivors);
  if (!missing.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the data directories of ", absl::StrJoin(missing, ", "),
                     " are missing, or older than what the others know"));
  }
  kj::Vector<kj::Promise<absl::Status>> originals;
  for (const NodeEntry& node : newest.nodes) {
    if (node.state == NodeState::kLeft) continue;
    const SurvivorState& survivor = *std::ranges::find(survivors, node.name, &SurvivorState::node);
    const auto runs = absl::FailedPreconditionError(
        absl::StrCat("the original of node ", node.name,
                     " is running, so the node on the copied data directory does not continue"));
    if (!node.storage.IsZero() && survivor.storage == node.storage) return runs;
    originals.add(AnotherRuns(node, survivor.nonce).then([runs](bool another) {
      return another ? runs : absl::OkStatus();
    }));
  }
  return kj::joinPromises(originals.releaseAsArray()).then([](kj::Array<absl::Status>&& all) {
    const auto runs = std::ranges::find_if(all, [](auto& one) { return !one.ok(); });
    return runs == all.end() ? absl::OkStatus() : *runs;
  });
}

kj::Promise<bool> OperatorService::AnotherRuns(const NodeEntry& node, const Id128& known) {
  if (node.addresses.empty() || node.addresses.front() == self_.address) return false;
  return links_.ProbeAddress(node.addresses.front(), kSurvivorAskLimit)
      .then([this, name = node.name, known](Visit&& visit) {
        // A node refuses a peer that has the same name as itself. So if we dialed a node with our
        // own name and were refused, another process with that name is running.
        const bool refuses = visit.refused == wire::Refusal::Reason::STALE;
        if (name == self_.name() && refuses) return true;
        return visit.peer.node == name && visit.peer.nonce != known;
      });
}

// ---- The removal of a node (P2.14)

// Begins the removal of a node that runs, by a Drain. The node sees in the map that it has to
// leave, and does the rest itself.
kj::Promise<OperatorReply> OperatorService::RemoveRunning(const NodeEntry& node, bool confirmed) {
  const ClusterState& map = *maps_.map();
  const auto has_replica = [&node](const ShardEntry& shard) {
    return Contains(shard.isr, node.boot);
  };
  ClusterState without = map;
  std::ranges::find(without.nodes, node.name, &NodeEntry::name)->state = NodeState::kLeft;
  const std::vector<size_t> possible = ReplicasWanted(without, ReplicaNodes(without));
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    if (!has_replica(map.shards[id]) || possible[map.RoleOf(id)] > 0) continue;
    return Refusal(absl::FailedPreconditionError(absl::StrCat(
        "no other node that is up can take the shards of role ",
        Describe(map.roles[map.RoleOf(id)]), " from node ", node.name, ": start one first")));
  }
  if (CountUp(without) == 0) return Refusal(absl::FailedPreconditionError("no other node is up"));
  // With fewer nodes, min_isr falls. But a node that is down still counts for it, and has no
  // replica in sync. So the removal could leave shards unable to answer.
  const auto away = std::ranges::find(map.nodes, NodeState::kDown, &NodeEntry::state);
  for (ShardId id = 0; away != map.nodes.end() && !node.leaving() && id < map.shards.size(); ++id) {
    if (!has_replica(map.shards[id]) || possible[map.RoleOf(id)] >= map.min_isr(id)) continue;
    return Refusal(absl::FailedPreconditionError(absl::StrCat(
        "node ", away->name, " is away, so without node ", node.name,
        " too few replicas would be left: first start that node again, or remove it")));
  }
  if (!confirmed) {
    const std::string risks = RisksOfRemoval(map, node);
    return Refusal(absl::FailedPreconditionError(
        absl::StrCat("node ", node.name,
                     " is running: add --yes, and it hands over all that it has and leaves the "
                     "cluster for good. To restart it, just stop it",
                     risks.empty() ? "" : ". Note that ", risks)));
  }
  const OperatorReply under_way = Refusal(absl::AbortedError(
      absl::StrCat("node ", node.name, " is handing over its vote and its replicas")));
  if (node.leaving()) return OperatorReply(under_way);
  self_.log().Info("an operator removes a running node", {{"name", node.name}});
  return shell_.Execute(Drain{node.name, node.boot}, kRemovalStepLimit)
      .then(
          [under_way](absl::Status&& status) { return status.ok() ? under_way : Refusal(status); });
}

absl::Status OperatorService::CheckRemoval(const NodeEntry& node, bool confirmed) const {
  if (node.state != NodeState::kDown || SeemsToRun(self_, gossip_.swim(), node)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "node ", node.name,
        " has no work, but its process still runs: it is exiting, starting, or cut off from some "
        "nodes. Ask again in a few seconds, or stop its process first"));
  }
  const ClusterState seen = SeenMap(self_, gossip_.swim(), *maps_.map());
  const size_t last = CountLastReplicas(seen, node.boot);
  if (last > 0) {
    return absl::FailedPreconditionError(absl::StrCat(
        last, " shards have no replica on a running node, and wait for node ", node.name,
        ": start it again, or first give them up with `troupe declare-lost`"));
  }
  if (confirmed) return absl::OkStatus();
  const std::string risks = RisksOfRemoval(*maps_.map(), node);
  if (HasElectableReplica(seen, node.boot)) {
    return absl::FailedPreconditionError(
        absl::StrCat("some shards have too few replicas, and still count on that of node ",
                     node.name, ": start it again, or add --yes to give up its replicas",
                     risks.empty() ? "" : ". Note that ", risks));
  }
  if (risks.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(risks, ". Add --yes to remove it all the same"));
}

kj::Promise<OperatorReply> OperatorService::Remove(OperatorRequest request, int steps) {
  const ClusterState& map = *maps_.map();
  const NodeEntry* node = map.FindNode(request.node);
  if (node == nullptr) return Refusal(NoSuchNode(map, request.node));
  if (node->state == NodeState::kLeft) return Done({});
  if (node->alive() && SeemsToRun(self_, gossip_.swim(), *node))
    return RemoveRunning(*node, request.confirmed);
  if (absl::Status s = CheckRemoval(*node, request.confirmed); !s.ok()) return Refusal(s);
  auto step = NextStepOf(
      RemoveNode{node->name, node->boot, node->readmissions, RemoveNode::Grounds::kOperator}, map);
  if (!step.ok()) return Refusal(step.status());
  if (steps >= kRemovalStepsMax) {
    return Refusal(absl::UnavailableError("the voters keep changing: ask again"));
  }
  if (steps == 0) self_.log().Warning("an operator removes a node", {{"name", node->name}});
  return shell_.Execute(*std::move(step), kRemovalStepLimit)
      .then([this, request, steps](absl::Status&& status) -> kj::Promise<OperatorReply> {
        // Retry a step that a change of the map has overtaken, or whose new voter was suspected for
        // a moment.
        const bool passes = absl::IsFailedPrecondition(status) ||
                            (absl::IsUnavailable(status) && steps + 1 < kRemovalStepsMax);
        if (!status.ok() && !passes) return Refusal(status);
        return self_.host.timer()
            .afterDelay(KjWait(status.ok() ? absl::ZeroDuration() : kRemovalAgain))
            .then([this, request, steps] { return Remove(request, steps + 1); });
      });
}

}  // namespace troupe
