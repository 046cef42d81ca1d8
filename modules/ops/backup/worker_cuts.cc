#include "troupe/ops/backup/worker_cuts.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/cluster.codec.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/export.codec.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// A cut keeps old states in memory, also if its backup was killed. One that runs renews it.
constexpr absl::Duration kUnusedCutKept = absl::Minutes(2);
constexpr size_t kCutsMax = 4;
// A page ends after so many entries, even if all are newer than the cut.
constexpr int kPageStepsMax = 4096;

kj::Exception CutIsGone(ShardId shard) {
  return Disconnected(absl::StrCat(
      "shard ", shard, " has moved during the backup, or its node has run out of memory"));
}

void ListMemoryOnlyTypes(const Registry& registry, wire::ExportAnswer::Builder out) {
  std::vector<uint64_t> ids;
  for (const auto& [id, type] : registry.types()) {
    if (type.options.memory_only) ids.push_back(id);
  }
  out.setMemoryOnly(kj::arrayPtr(ids.data(), ids.size()));
}

// The store has all entries before `end`.
Payload PageOf(const ActorStore& store, const ActorStore::View& view, ActorId end) {
  std::string page;
  page.reserve(kChunkBytes);
  int steps = 0;
  store.Scan(view, [&](const ActorId& actor, const StoredActor* stored) {
    if (actor >= end) return false;
    const bool wanted = stored != nullptr && IsWorthCopying(actor);
    ActorUpdate image{.actor = actor};
    if (wanted) image = {.actor = actor, .state = *stored->state, .books = stored->books};
    if (++steps > kPageStepsMax ||
        (!page.empty() && page.size() + image.encoded_bytes() > kChunkBytes)) {
      end = actor;
      return false;
    }
    if (wanted) image.AppendTo(page);
    return true;
  });
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::ExportAnswer>();
  out.setActors(DataOf(page));
  if (end != IdRange().end) Write(end, out.initNext());
  return Payload::Of(message);
}

}  // namespace

void WorkerCuts::Answer(ServingShard& shard, kj::Own<InboundCall>& call) {
  capnp::FlatArrayMessageReader reader(call->params().words());
  const auto request = reader.getRoot<wire::ExportRequest>();
  const uint64_t id = request.getCut();
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::ExportAnswer>();
  out.setMapVersion(self_.map_version());
  out.setFormatLevel(self_.map->format_level);
  out.setRestoration(DataOf(self_.map->MemoOf(Restoration::kMemoKey)));
  out.setNowMs(absl::ToUnixMillis(shard.worker.WallNow()));
  switch (request.which()) {
    case wire::ExportRequest::PREPARE:
      if (shard.phase().closed) return call->Finish(Failed(WhyClosed(shard.id())));
      if (shard.commits.store().Has(RowOfLosses())) {
        return call->Finish(Failed(absl::StrCat(
            "shard ", shard.id(),
            " has records that are damaged on all replicas: run `troupe salvage` first")));
      }
      ListMemoryOnlyTypes(self_.registry, out);
      out.setNode(self_.introduction.boot);
      out.setWorker(static_cast<uint32_t>(self_.options.index));
      return shard.commits.AnswerWhenAllIsSafe(kj::mv(call), Payload::Of(message));
    case wire::ExportRequest::HOLD:
      if (!cuts_.contains(id)) Hold(id, absl::Milliseconds(request.getHold()));
      ListShards(cuts_.at(id), out);
      break;
    case wire::ExportRequest::RELEASE:
      if (hold_.Release(id) && cuts_.contains(id)) cuts_.at(id).in_time = true;
      if (!cuts_.contains(id) || !cuts_.at(id).in_time) break;
      cuts_.at(id).used = self_.Now();
      ListShards(cuts_.at(id), out);
      break;
    case wire::ExportRequest::PAGE:
      return AnswerPage(shard, request, call);
    case wire::ExportRequest::READ_TYPES: {
      auto types = out.initTypes(static_cast<unsigned>(self_.map->types.size()));
      for (unsigned i = 0; i < types.size(); ++i) Write(self_.map->types[i], types[i]);
      break;
    }
    case wire::ExportRequest::FORGET:
      hold_.Release(id);
      cuts_.erase(id);
      break;
  }
  call->Finish(Payload::Of(message));
}

void WorkerCuts::Hold(uint64_t id, absl::Duration limit) {
  hold_.Begin(id, limit);
  if (cuts_.size() >= kCutsMax)
    cuts_.erase(std::ranges::min_element(cuts_, {}, [](auto& cut) { return cut.second.used; }));
  Cut& cut = cuts_[id];
  cut.used = self_.Now();
  for (const auto& [shard, batch] : hold_.shards()) {
    ShardReplica& replica = local_shards_.Find(shard)->replica();
    cut.shards[shard] = {replica.OpenView(), replica.view().entry.lineage};
  }
}

void WorkerCuts::ListShards(const Cut& cut, wire::ExportAnswer::Builder out) const {
  auto list = out.initShards(static_cast<unsigned>(cut.shards.size()));
  for (unsigned i = 0; const auto& [id, shard] : cut.shards) {
    list[i].setShard(id);
    list[i].setEpoch(shard.view->batch().epoch);
    list[i++].setLineage(shard.lineage);
  }
}

// A page is answered like a read. That proves that the cut is safe, and that no other replica was
// the primary meanwhile.
void WorkerCuts::AnswerPage(ServingShard& shard, wire::ExportRequest::Reader request,
                            kj::Own<InboundCall>& call) {
  const ShardId id = shard.id();
  const auto cut = cuts_.find(request.getCut());
  if (cut == cuts_.end() || !cut->second.shards.contains(id) ||
      shard.commits.epoch() != request.getPage().getEpoch()) {
    return call->Finish(CutIsGone(id));
  }
  const ActorId first = codec::ReadOrThrow<ActorId>(request.getPage().getFirst());
  const auto& view = cut->second.shards.at(id).view;
  view->ForgetBefore(first);
  if (view->disk() == nullptr) {
    return shard.commits.AnswerRead(
        kj::mv(call), PageOf(shard.commits.store(), *view, IdRange().end), view->batch());
  }
  auto answer = [&shard, id, view, call = kj::mv(call)](const ReadImages& read) mutable {
    if (read.snapshot_lost) return call->Finish(CutIsGone(id));
    shard.commits.AnswerRead(
        kj::mv(call), PageOf(ActorStore({}, read.images), *view, read.rest.value_or(IdRange().end)),
        view->batch());
  };
  shard.cold.ReadImagesOf({.ranges = {{first}}, .bytes_max = kChunkBytes, .snapshot = view->disk()},
                          kj::mv(answer));
}

void WorkerCuts::ForgetUnused(absl::Time now) {
  if (cuts_.empty() || hold_.is_held()) return;
  if (self_.memory.level() >= MemoryLevel::kExhausted) return cuts_.clear();
  std::erase_if(cuts_, [now](const auto& cut) { return now >= cut.second.used + kUnusedCutKept; });
}

}  // namespace troupe
