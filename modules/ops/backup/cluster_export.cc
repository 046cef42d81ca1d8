#include "troupe/ops/backup/cluster_export.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/ops/export.codec.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kPreparedAtOnce = 64;
constexpr size_t kCopiedAtOnce = 8;
constexpr int kExportAttempts = 20;
constexpr Backoff kExportAgain{absl::Milliseconds(100), absl::Seconds(2)};
constexpr absl::Duration kRenewCutEvery = absl::Seconds(20);
constexpr absl::Duration kForgetLimit = absl::Seconds(1);
constexpr absl::Duration kRecordLimit = absl::Seconds(10);
constexpr absl::Duration kLookAtMapEvery = absl::Milliseconds(100);
// Longer than the minute that deploy/kubernetes leaves between the updates of two pods.
constexpr absl::Duration kQuietMax = absl::Minutes(2);

// Throws if a backup would lack the actors of a type, because no node hosts its shard set.
void RequireAllTypes(const ClusterState& map, const std::map<ShardId, ActorId>& shards,
                     const std::set<uint64_t>& left_out) {
  for (const HostedType& type : map.types) {
    if (type.retired || left_out.contains(type.id)) continue;
    if (shards.contains(map.FirstShardOf(map.RoleOfType(type.id)))) continue;
    Throw(Failed(absl::StrCat(
        "the backup would lack the actors of ", type.name,
        ", which no node hosts: start one that does, or any node with --retire ", type.name)));
  }
}

// A node with a data directory keeps a type in memory only if that is marked `memory_only` (P1.7).
// Where such types do not stand beside durable ones, the nodes name them in their answers.
std::set<uint64_t> MemoryOnlyBesideDisks(const ClusterState& map) {
  std::set<uint64_t> types;
  if (!map.IsOnDisk()) return types;
  for (const NodeEntry& node : map.nodes) {
    if (node.storage.IsZero()) continue;
    for (const uint64_t id : node.types) {
      if (const HostedType* type = map.FindType(id); type && !type->durable) types.insert(id);
    }
  }
  return types;
}

// Returns an actor of each shard that can have other types than `left_out`.
std::map<ShardId, ActorId> AddressesWithout(const std::set<uint64_t>& left_out, ClusterState map) {
  for (NodeEntry& node : map.nodes)
    std::erase_if(node.types, [&](uint64_t type) { return left_out.contains(type); });
  return ShardAddresses(map);
}

// Returns `page` without the actors of the `types`, their rows, and their calls and answers.
Updates PageWithout(const std::set<uint64_t>& types, const Updates& page) {
  std::vector<uint64_t> targets(types.begin(), types.end());
  targets.push_back(0);  // Answers to clients name no actor, and no restore needs them.
  std::string out;
  for (ActorUpdate image : page) {
    if (types.contains(OwnerOf(image.actor).type)) continue;
    std::string segment;
    if (IsShardsOwn(image.actor) && ChannelLog::IsSegment(ActorId(image.actor)))
      image.books = segment = ChannelLog::WithoutLettersTo(targets, image.books);
    image.AppendTo(out);
  }
  return Updates(std::move(out));
}

// Returns true if a node has started or stopped, or a shard has got another primary.
bool HasChanged(const ClusterState& before, const ClusterState& now) {
  const auto process = [](const NodeEntry& node) { return std::pair(node.boot, node.state); };
  return !std::ranges::equal(before.nodes, now.nodes, {}, process, process) ||
         !std::ranges::equal(before.shards, now.shards, {}, &ShardEntry::epoch, &ShardEntry::epoch);
}

// Returns true if a node that was running is not up now.
bool MissesANode(const ClusterState& before, const ClusterState& now) {
  return std::ranges::any_of(before.nodes, [&now](const NodeEntry& was) {
    const NodeEntry* is = now.FindNode(was.name);
    return (was.state == NodeState::kUp || was.state == NodeState::kDraining) &&
           (is == nullptr || is->state != NodeState::kUp);
  });
}

}  // namespace

std::map<ShardId, ActorId> AddressesOfAllBut(const std::set<uint64_t>& left_out,
                                             const ClusterState& map) {
  std::map<ShardId, ActorId> shards = AddressesWithout(left_out, map);
  RequireAllTypes(map, shards, left_out);
  return shards;
}

Task<BackupInfo> ClusterExport::Run() {
  const auto& clock = ClientAccess(client_).host().clock();
  absl::Duration pause, lost;
  absl::Time late = absl::InfiniteFuture();
  for (int failures = 0;;) {  // In a row, without a change of the cluster that explains them.
    const SharedMap before = ClientAccess(client_).map();
    const absl::Time began = clock.Now();
    auto trying = Try();
    auto outcome = co_await Settled(trying);
    if (outcome.ok()) co_return std::move(outcome.value());
    lost += clock.Now() - began;
    late = std::min(late, clock.Now() + options_.patience);
    auto writing = sink_.Written();  // No further attempt would fix the sink.
    co_await writing;
    // The map that explains the failure may still be on its way.
    auto waiting = ClientAccess(client_).timer().afterDelay(ToKj(pause = kExportAgain.Next(pause)));
    co_await waiting;
    const bool changed = HasChanged(*before, *ClientAccess(client_).map());
    failures = changed ? 0 : failures + 1;
    if (!changed && (failures == kExportAttempts ||
                     outcome.error().getType() != kj::Exception::Type::DISCONNECTED))
      co_await Fail(kj::mv(outcome.error()));
    const std::string why = Words(outcome.error());
    if (clock.Now() >= late) {
      co_await Fail(absl::StrCat("the backup has begun again and again for ",
                                 absl::FormatDuration(options_.patience),
                                 " (--patience), the last time because ", why));
    }
    // After a change, the error's own advice would mislead.
    options_.on_retry(changed ? "a node has stopped or started, or shards have moved" : why);
    if (!changed) continue;
    auto calming = AwaitCalm(before, std::min(lost, kQuietMax), late);
    co_await calming;
  }
}

// Waits until the nodes of `before` are back, and nothing has changed for the time `quiet`. That is
// as long as the failed attempts have taken. So a short backup slips in between two restarts, and a
// long one soon waits for the last, instead of loading the nodes with attempts that cannot succeed.
Task<void> ClusterExport::AwaitCalm(SharedMap before, absl::Duration quiet, absl::Time late) {
  const auto& clock = ClientAccess(client_).host().clock();
  SharedMap seen = ClientAccess(client_).map();
  for (absl::Time since = clock.Now(); clock.Now() < late;) {
    if (HasChanged(*seen, *ClientAccess(client_).map())) since = clock.Now();
    seen = ClientAccess(client_).map();
    const bool misses = MissesANode(*before, *seen);
    if (clock.Now() - since >= (misses ? std::max(quiet, options_.node_wait) : quiet)) break;
    auto waiting = ClientAccess(client_).timer().afterDelay(ToKj(kLookAtMapEvery));
    co_await waiting;
  }
}

// Memory-only shards without a primary do not keep the durable actors from being saved.
void ClusterExport::ChooseShards() {
  const SharedMap map = ClientAccess(client_).map();
  if (options_.without_memory_only) left_out_.merge(MemoryOnlyBesideDisks(*map));
  std::map<ShardId, ActorId> shards = AddressesOfAllBut(left_out_, *map);
  missing_shards_ = std::erase_if(shards, [&map](const auto& shard) {
    return map->IsOnDisk() && !map->IsDurable(shard.first) && map->shards[shard.first].primary == 0;
  });
  calls_.emplace(client_, std::move(shards));
}

Task<BackupInfo> ClusterExport::Try() {
  ChooseShards();
  cut_ = ClientAccess(client_).host().RandomId().lo;
  auto beginning = options_.before_cut();
  co_await beginning;
  auto copying = CopyActors();
  auto outcome = co_await Settled(copying);
  auto forgetting = AskWorkers([](auto request) { request.setForget(); }, kForgetLimit);
  const Cut forgotten = co_await forgetting;
  if (!outcome.ok()) co_await Fail(kj::mv(outcome.error()));
  auto ending = options_.after_actors();
  co_await ending;
  co_return std::move(outcome.value());
}

// All shards keep the time, so that it outlives any of them. A shard that takes no changes, as on a
// full disk, does not matter then.
Task<void> ClusterExport::Record(Client& client, absl::Time made_at) {
  const SharedMap map = ClientAccess(client).map();
  ShardCalls calls(client, AddressesWithout(MemoryOnlyBesideDisks(*map), *map));
  const std::vector<ShardId> shards = calls.shards();
  bool recorded = shards.empty();
  std::string why;
  auto recording = ForEachShard(shards, shards.size(), [&](ShardId shard) {
    const auto write = [&](auto request) { request.setRecordBackup(absl::ToUnixSeconds(made_at)); };
    return calls.Import(shard, write, {.deadline = kRecordLimit})
        .then([&recorded](Payload&&) { recorded = true; },
              [&why](kj::Exception&& error) { why = Words(error); });
  });
  co_await recording;
  if (!recorded) co_await Fail(why);
}

Task<BackupInfo> ClusterExport::CopyActors() {
  options_.on_progress(progress_ = {.shards = calls_->shards().size()});
  auto preparing = Prepare();
  co_await preparing;
  auto cutting = MakeCut();
  const Cut cut = co_await cutting;
  BackupInfo info{ClientAccess(client_).host().RandomId(), ClientAccess(client_).map()->cluster,
                  ClientAccess(client_).host().clock().WallNow()};
  if (cut.at_ms != 0) info.made_at = absl::FromUnixMillis(cut.at_ms);
  info.format_level = cut.format_level;
  info.restoration = cut.restoration;
  if (missing_shards_ > 0) {
    info.lacks = absl::StrCat("it lacks the actors of ", missing_shards_,
                              " memory-only shards that are lost, or whose nodes are down");
  }
  if (const absl::Status known = CheckKnowsLevel("the cluster", cut.format_level); !known.ok())
    co_await Fail(std::string(known.message()));
  for (const ShardId shard : calls_->shards()) info.lineages[shard] = cut.shards.at(shard).lineage;
  sink_.Begin();
  auto copying = ForEachShard(calls_->shards(), kCopiedAtOnce, [this, &cut](ShardId shard) {
    return Copy(shard, cut.shards.at(shard).epoch).AsPromise();
  });
  auto kept = copying.exclusiveJoin(RenewCut());
  co_await kept;
  if (info.lineages.empty()) co_return info;
  // The newest map knows every program that has written to any of the shards.
  auto asking = calls_->ReadTypes(cut.newest_map.second);
  info.types = co_await asking;
  co_return info;
}

kj::Promise<void> ClusterExport::Prepare() {
  workers_.clear();
  return ForEachShard(calls_->shards(), kPreparedAtOnce, [this](ShardId shard) {
    return calls_->Export(shard, [](auto request) { request.setPrepare(); })
        .then([this, shard](Payload&& answer) {
          const MessageIn<wire::ExportAnswer> in(answer.bytes());
          workers_.try_emplace({in->getNode(), in->getWorker()}, shard);
          if (!options_.without_memory_only) return;
          for (const uint64_t type : in->getMemoryOnly()) left_out_.insert(type);
        });
  });
}

// Each shard was held back from before the first release until its own. So nothing that a shard did
// after its cut has reached another before that one's cut.
Task<ClusterExport::Cut> ClusterExport::MakeCut() {
  const auto hold_ms = static_cast<uint32_t>(absl::ToInt64Milliseconds(options_.hold_limit));
  auto holding =
      AskWorkers([hold_ms](auto request) { request.setHold(hold_ms); }, options_.hold_limit);
  const Cut held = co_await holding;
  auto releasing =
      AskWorkers([](auto request) { request.setRelease(); }, options_.hold_limit + kForgetLimit);
  const Cut released = co_await releasing;
  for (const ShardId shard : calls_->shards()) {
    const auto before = held.shards.find(shard), after = released.shards.find(shard);
    if (before != held.shards.end() && after != released.shards.end() && *before == *after)
      continue;
    co_await Fail(Disconnected(
        absl::StrCat("the nodes have not made a cut for the backup within ",
                     absl::FormatDuration(options_.hold_limit), ", for lack of shard ", shard,
                     ": run the command closer to them, or let calls wait longer with --hold-ms")));
  }
  co_return held;
}

// Returns the shards that the answers list. A worker that fails to answer lists none.
kj::Promise<ClusterExport::Cut> ClusterExport::AskWorkers(ShardCalls::WriteExport write,
                                                          absl::Duration limit) {
  const auto cut = std::make_shared<Cut>();
  auto answers = kj::heapArrayBuilder<kj::Promise<void>>(workers_.size());
  const auto ask = [&](auto request) {
    request.setCut(cut_);
    write(request);
  };
  for (const auto& [worker, shard] : workers_) {
    auto take = [cut, shard = shard](Payload&& answer) {
      const MessageIn<wire::ExportAnswer> in(answer.bytes());
      cut->newest_map = std::max(cut->newest_map, {in->getMapVersion(), shard});
      cut->format_level = std::max(cut->format_level, in->getFormatLevel());
      cut->at_ms = std::max(cut->at_ms, in->getNowMs());
      // Only a higher format level can make it unreadable, and then the backup is refused.
      const auto restoration = Restoration::Decode(TextOf(in->getRestoration()));
      if (restoration && restoration->changes > cut->restoration.changes)
        cut->restoration = *restoration;
      for (const auto listed : in->getShards()) {
        Shard& known = cut->shards[listed.getShard()];
        known = std::max(known, {listed.getEpoch(), listed.getLineage()});
      }
    };
    auto answer =
        ClientAccess(client_).timer().timeoutAfter(ToKj(limit), calls_->Export(shard, ask));
    answers.add(answer.then(kj::mv(take), [](kj::Exception&&) {}));
  }
  return kj::joinPromises(answers.finish()).then([cut] { return std::move(*cut); });
}

// Never ends.
kj::Promise<void> ClusterExport::RenewCut() {
  return ClientAccess(client_).timer().afterDelay(ToKj(kRenewCutEvery)).then([this] {
    return AskWorkers([](auto request) { request.setRelease(); }, kRenewCutEvery)
        .then([this](Cut&&) { return RenewCut(); });
  });
}

Task<void> ClusterExport::Copy(ShardId shard, Epoch epoch) {
  for (std::optional<ActorId> first = ActorId(); first;) {
    auto asking = calls_->Export(shard, [&](auto request) {
      request.setCut(cut_);
      request.initPage().setEpoch(epoch);
      Write(*first, request.getPage().initFirst());
    });
    const Payload answer = co_await asking;
    capnp::FlatArrayMessageReader reader(answer.words());
    const auto in = reader.getRoot<wire::ExportAnswer>();
    const auto bytes = in.getActors().asChars();
    auto page = Updates::Check({bytes.begin(), bytes.size()});
    if (!page) co_await Fail(absl::StrCat("shard ", shard, " has sent a malformed page"));
    if (!left_out_.empty() && !ClientAccess(client_).map()->IsDurable(shard))
      page = PageWithout(left_out_, *page);
    sink_.Take(shard, *page);
    first.reset();
    if (in.hasNext()) first = codec::ReadOrThrow<ActorId>(in.getNext());
    if (!first) sink_.End(shard);
    progress_.shards_copied += !first;
    progress_.bytes += page->bytes().size();
    for (const ActorUpdate& image : *page) progress_.actors += image.actor.type != kRowType;
    options_.on_progress(progress_);
    auto writing = sink_.Written();
    co_await writing;
  }
}

}  // namespace troupe
