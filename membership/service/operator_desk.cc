#include "troupe/membership/service/operator_desk.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.codec.h"
#include "troupe/membership/register/register_codec.h"
#include "troupe/membership/service/alarm.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr size_t kUnderWayMax = 16;
constexpr absl::Duration kAnswerFirst = absl::Milliseconds(20);
constexpr absl::Duration kAwaitTurn = absl::Milliseconds(100);
constexpr absl::Duration kQuorumLimit = absl::Seconds(3);
constexpr absl::Duration kCommandLimit = absl::Seconds(5);
constexpr absl::Duration kSurveyLimit = absl::Seconds(2);
// If the voters have lost their quorum, a node may try to recover the register (the consensus state
// that holds the cluster map). A node that has joined one such attempt refuses the attempts of
// other nodes for this long.
constexpr absl::Duration kTakesPart = absl::Seconds(30);
// How long to wait before shards are declared lost, so that an old primary has stopped answering
// calls by then. A cut-off primary that is its shard's only in-sync copy may go on answering for up
// to 2 s after it last heard from a quorum of the voters (P3.13). The other 0.5 s allow for clock
// drift.
constexpr absl::Duration kLoneAnswers = absl::Milliseconds(2500);

OperatorReply Refusal(const std::string& why) {
  return troupe::Refusal(absl::FailedPreconditionError(why));
}

const char* Words(ShardState state) {
  switch (state) {
    case ShardState::kActive:
      return "served by a primary";
    case ShardState::kNoPrimary:
      return "without a primary, as its copies may come back (see `troupe declare-lost`)";
    case ShardState::kLost:
      return "LOST";
  }
  return "?";
}

absl::StatusOr<Remains> ReadRemains(const std::string& node, control::SurveyAnswer::Reader in) {
  if (in.getRefused().size() > 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", node, " refuses: ", in.getRefused().cStr()));
  }
  auto remains = codec::Read<Remains>(in);
  if (!remains.ok()) return remains;
  remains->node = node;
  if (in.getMap().size() > 0) {
    auto map = DecodeClusterState(codec::AsStd(in.getMap()));
    if (!map.ok()) return map.status();
    remains->map = std::make_shared<const ClusterState>(*std::move(map));
  }
  auto stored = DecodeStoredAcceptor(codec::AsStd(in.getAcceptor()));
  if (!stored.ok()) return stored.status();
  remains->acceptor = std::move(stored->state);
  return remains;
}

}  // namespace

OperatorDesk::OperatorDesk(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
                           RegisterShell& shell, Owner& owner)
    : self_(self),
      links_(links),
      gossip_(gossip),
      maps_(maps),
      shell_(shell),
      owner_(owner),
      tasks_(self.log(), "an operator's request failed") {}

kj::Promise<OperatorReply> OperatorDesk::OnRequest(const Introduction& peer,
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

kj::Promise<OperatorReply> OperatorDesk::Perform(OperatorRequest request) {
  if (request.kind == OperatorRequest::Kind::kEnd) return End();
  if (request.kind == OperatorRequest::Kind::kConfirmClock) return owner_.ConfirmClock();
  if (maps_.map() == nullptr) return Refusal("this node has no map: it is in no cluster yet");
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
        return RecoverShards(std::move(request.shards));
      });
}

kj::Promise<OperatorReply> OperatorDesk::End() {
  if (!self_.options.end) return Refusal("operators cannot end the program of this node");
  // The answer is sent before the node ends.
  tasks_.add(
      self_.host.timer().afterDelay(KjWait(kAnswerFirst)).then([this] { self_.options.end(); }));
  return OperatorReply{absl::OkStatus(), {}, maps_.version(), 0};
}

OperatorReply OperatorDesk::Done(std::vector<ShardId> shards) const {
  return {absl::OkStatus(), std::move(shards), maps_.version(), maps_.map()->generation};
}

// ---- Shards

kj::Promise<OperatorReply> OperatorDesk::RecoverShards(std::vector<ShardId> shards) {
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

kj::Promise<OperatorReply> OperatorDesk::DeclareShardsLost(std::vector<ShardId> shards) {
  const ClusterState& map = *maps_.map();
  if (shards.empty()) return Refusal("name the shards whose copies will not come back");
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

kj::Promise<OperatorReply> OperatorDesk::Execute(std::vector<Command> commands,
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

kj::Promise<OperatorReply> OperatorDesk::FoundGeneration(Asker asker) {
  if (founding_) {  // Nodes on copied directories try again and again. The operator goes next.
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
          return Refusal(absl::StrCat("a majority of the voters answers, with map version ",
                                      maps_.version(), ": the cluster needs no recovery"));
        }
        return Survey(asker);
      })
      .attach(kj::defer([this] { founding_ = false; }));
}

bool OperatorDesk::TakePart(const std::string& founder, uint64_t generation) {
  const bool other = takes_part_with_ != founder && self_.Now() < takes_part_until_;
  if (other) return false;
  takes_part_with_ = founder;
  takes_part_until_ = self_.Now() + kTakesPart;
  tried_ = std::max(tried_, generation);
  return true;
}

uint64_t OperatorDesk::Tried() const {
  const ValuePtr& accepted = shell_.voter().state().value;
  if (accepted == nullptr) return tried_;
  const auto state = StateOf(*accepted);
  return state.ok() ? std::max(tried_, state->generation) : tried_;
}

Remains OperatorDesk::OwnRemains() const {
  return {self_.name(),  self_.nonce,   maps_.map(), shell_.voter().state(),
          self_.storage, self_.copy_of, self_.nonces};
}

// Asks every node that seems alive what it knows about the cluster. Fails if one of these nodes
// does not answer, because the recovered cluster would exclude that node, and its copies of shards
// would be lost.
kj::Promise<OperatorReply> OperatorDesk::Survey(Asker asker) {
  const uint64_t generation = std::max(maps_.map()->generation, Tried()) + 1;
  if (!TakePart(self_.name(), generation)) {
    return Refusal(
        absl::StrCat("node ", takes_part_with_, " is recovering the cluster: ask that one"));
  }
  kj::Vector<kj::Promise<absl::StatusOr<Remains>>> answers;
  for (const Member& member : gossip_.swim().Members()) {
    if (member.state != MemberState::kAlive || member.id.name == self_.name()) continue;
    answers.add(AskSurvivor(member.id.name, generation));
  }
  return kj::joinPromises(answers.releaseAsArray())
      .then([this, generation,
             asker](kj::Array<absl::StatusOr<Remains>>&& answers) -> kj::Promise<OperatorReply> {
        std::vector<Remains> survivors = {OwnRemains()};
        for (auto& answer : answers) {
          if (!answer.ok()) return Refusal(answer.status());
          survivors.push_back(*std::move(answer));
        }
        return FoundFrom(std::move(survivors), generation, asker);
      });
}

kj::Promise<absl::StatusOr<Remains>> OperatorDesk::AskSurvivor(std::string node,
                                                               uint64_t generation) {
  auto request = links_.To(node).surveyRequest();
  request.setGeneration(generation);
  return links_.Call(node, request, kSurveyLimit)
      .then([this, node](auto&& in) {
        tried_ = std::max(tried_, in.getTried());  // The next attempt uses a higher generation.
        return ReadRemains(node, in);
      })
      .catch_([node](kj::Exception&& e) -> absl::StatusOr<Remains> {
        return absl::UnavailableError(
            absl::StrCat("node ", node, " seems alive but does not say what it knows (",
                         troupe::Words(e), "); ask again when it is found dead, or answers"));
      });
}

void OperatorDesk::OnSurvey(const Introduction& peer, uint64_t wanted,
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
    Write(OwnRemains(), out);
    if (maps_.map() != nullptr) out.setMap(codec::AsKj(maps_.value()->contents));
    out.setAcceptor(codec::AsKj(Encode(StoredAcceptor{self_.voter(), shell_.voter().state()})));
  }
}

kj::Promise<OperatorReply> OperatorDesk::FoundFrom(std::vector<Remains> survivors,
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

kj::Promise<OperatorReply> OperatorDesk::Found(const ClusterState& newest,
                                               std::vector<Remains> survivors,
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

}  // namespace troupe
