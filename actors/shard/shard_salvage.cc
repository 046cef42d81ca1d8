#include "troupe/actors/shard/shard_salvage.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/repair.capnp.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr size_t kLostRangesNamedMax = 4;

// The names in a damaged block are lost with it, so only their neighbours are known.
std::string DescribeLostRange(const IdRange& keys, const ClusterState& map) {
  const auto name = [&map](const ActorId& bound) {
    ActorId actor = bound;
    if (actor.key.ends_with('\0')) actor.key.pop_back();
    actor = ActorId(OwnerOf(actor));
    return map.FindType(actor.type) == nullptr ? "" : Printable(NameOf(actor, &map));
  };
  const std::string first = name(keys.first), last = name(keys.end);
  if (first.empty() && last.empty()) return "any of its actors";
  const char* const which = keys.end.type == kRowType ? "the rows of its actors" : "its actors";
  return absl::StrCat(which, first.empty() ? "" : " after ", first, last.empty() ? "" : " up to ",
                      last);
}

std::string DescribeLosses(const ReplicaDamage& damage, const ClusterState& map) {
  std::set<std::string> ranges;
  for (const DamageHole& hole : damage.holes) ranges.insert(DescribeLostRange(hole.keys, map));
  if (damage.open_end || ranges.size() > kLostRangesNamedMax) return "any of its actors";
  return absl::StrJoin(ranges, ", and ");
}

}  // namespace

std::string WhyLost(const ActorStore& store, const ActorId& actor) {
  const std::optional<ReplicaDamage> losses = FindLosses(store);
  if (!losses) return "";
  const auto concerns = [&](const DamageHole& hole) {
    return hole.Touches(IdRange::RowsOf(actor)) ||
           (hole.Touches(IdRange::Only(actor)) && store.VersionOf(actor) < hole.upto);
  };
  if (std::ranges::none_of(losses->holes, concerns)) return "";
  return "its stored state may be among records that are damaged on all replicas: see `troupe "
         "salvage`";
}

ShardLoss FindLoss(const ShardReplica& replica, const ClusterState& map) {
  const Mender* const mender = replica.mender();
  if (mender == nullptr) {
    const auto losses = replica.epoch() != 0 ? FindLosses(replica.store()) : std::nullopt;
    if (!losses) return {};
    return {
        absl::StrCat("shard ", replica.shard(), " may have lost ", DescribeLosses(*losses, map))};
  }
  if (!mender->stuck()) return {};
  std::vector<std::string> down;
  for (const ReplicaId id : mender->Awaited()) {
    if (const NodeEntry* node = map.FindBoot(id)) down.push_back(node->name);
  }
  const std::string awaited = absl::StrJoin(down, ", ");
  return {absl::StrCat("shard ", replica.shard(), " is stopped, and may have lost changes of ",
                       DescribeLosses(*replica.state().disk->damage(), map),
                       down.empty() ? "" : absl::StrCat(" (start ", awaited, ")")),
          awaited};
}

bool AsksForSalvage(const InboundCall& call) {
  if (call.header().interface_id != kActivationInterface ||
      call.header().method_id != kRepairMethod)
    return false;
  bool asks = false;
  (void)kj::runCatchingExceptions([&] {
    const MessageIn<wire::RepairRequest> request(call.params().bytes());
    asks = request->getSubject() == wire::RepairRequest::Subject::LOSSES;
  });
  return asks;
}

Payload AnswerSalvage(const ShardReplica& replica, const ClusterState& map, const Payload& params,
                      absl::FunctionRef<void()> give_up) {
  using Action = wire::RepairRequest::Action;
  const Action action = MessageIn<wire::RepairRequest>(params.bytes())->getAction();
  const ShardLoss loss = FindLoss(replica, map);
  capnp::MallocMessageBuilder message;
  auto answer = message.initRoot<wire::RepairAnswer>();
  answer.setIsPartial(replica.mender() != nullptr && loss.what.empty());
  if (loss.what.empty()) return Payload::Of(message);
  auto entry = answer.initEntries(1)[0];
  entry.setTrouble(loss.what.c_str());
  entry.setWaitsFor(loss.awaited.c_str());
  if (action != Action::END && (action != Action::ACCEPT || !loss.awaited.empty()))
    return Payload::Of(message);
  answer.setCount(1);
  give_up();
  return Payload::Of(message);
}

}  // namespace troupe
