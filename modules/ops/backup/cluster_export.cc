#include "troupe/ops/backup/cluster_export.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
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

// Throws if a backup would lack the actors of a type, because no node hosts its shard set.
void RequireAllTypes(const ClusterState& map, const ShardCalls& calls) {
  for (const HostedType& type : map.types) {
    if (type.retired || calls.Has(map.FirstShardOf(map.RoleOfType(type.id)))) continue;
    kj::throwFatalException(Failed(absl::StrCat(
        "the backup would lack the actors of ", type.name,
        ", which no node hosts: start one that does, or any node with --retire ", type.name)));
  }
}

}  // namespace

Task<BackupInfo> ClusterExport::Run() {
  absl::Duration pause;
  for (int attempt = 1;; ++attempt) {
    calls_.emplace(client_);
    RequireAllTypes(*client_.map(), *calls_);
    cut_ = client_.host().RandomId().lo;
    auto trying = Try();
    auto outcome = co_await Settled(trying);
    auto forgetting = AskWorkers([](auto request) { request.setForget(); }, kForgetLimit);
    const Cut forgotten = co_await forgetting;
    if (outcome.ok()) co_return std::move(outcome.value());
    if (attempt == kExportAttempts ||
        outcome.exception().getType() != kj::Exception::Type::DISCONNECTED)
      co_await Fail(kj::mv(outcome.exception()));
    client_.host().log().Info("the backup begins again", {{"why", Words(outcome.exception())}});
    auto waiting = client_.timer().afterDelay(ToKj(pause = kExportAgain.Next(pause)));
    co_await waiting;
  }
}

Task<BackupInfo> ClusterExport::Try() {
  auto preparing = Prepare();
  co_await preparing;
  auto cutting = MakeCut();
  const Cut cut = co_await cutting;
  BackupInfo info{client_.host().RandomId(), client_.map()->cluster,
                  client_.host().clock().WallNow()};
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
        });
  });
}

// Each shard was held back from before the first release until its own. So nothing that a shard did
// after its cut has reached another before that one's cut.
Task<ClusterExport::Cut> ClusterExport::MakeCut() {
  const auto hold_ms = static_cast<uint32_t>(absl::ToInt64Milliseconds(hold_limit_));
  auto holding = AskWorkers([hold_ms](auto request) { request.setHold(hold_ms); }, hold_limit_);
  const Cut held = co_await holding;
  auto releasing =
      AskWorkers([](auto request) { request.setRelease(); }, hold_limit_ + kForgetLimit);
  const Cut released = co_await releasing;
  for (const ShardId shard : calls_->shards()) {
    const auto before = held.shards.find(shard), after = released.shards.find(shard);
    if (before != held.shards.end() && after != released.shards.end() && *before == *after)
      continue;
    co_await Fail(Disconnected(
        absl::StrCat("the nodes have not made a cut for the backup within ",
                     absl::FormatDuration(hold_limit_), ", for lack of shard ", shard,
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
      for (const auto listed : in->getShards()) {
        Shard& known = cut->shards[listed.getShard()];
        known = std::max(known, {listed.getEpoch(), listed.getLineage()});
      }
    };
    auto answer = client_.timer().timeoutAfter(ToKj(limit), calls_->Export(shard, ask));
    answers.add(answer.then(kj::mv(take), [](kj::Exception&&) {}));
  }
  return kj::joinPromises(answers.finish()).then([cut] { return std::move(*cut); });
}

// Never ends.
kj::Promise<void> ClusterExport::RenewCut() {
  return client_.timer().afterDelay(ToKj(kRenewCutEvery)).then([this] {
    return AskWorkers([](auto request) { request.setRelease(); }, kRenewCutEvery)
        .then([this](Cut&&) { return RenewCut(); });
  });
}

Task<void> ClusterExport::Copy(ShardId shard, Epoch epoch) {
  for (std::optional<ActorId> first = ActorId(); first;) {
    auto asking = calls_->Export(shard, [&](auto request) {
      request.setCut(cut_);
      request.initPage().setEpoch(epoch);
      WriteName(*first, request.getPage().initFirst());
    });
    const Payload answer = co_await asking;
    capnp::FlatArrayMessageReader reader(answer.words());
    const auto in = reader.getRoot<wire::ExportAnswer>();
    const auto bytes = in.getActors().asChars();
    const auto page = Updates::Check({bytes.begin(), bytes.size()});
    if (!page) co_await Fail(absl::StrCat("shard ", shard, " has sent a malformed page"));
    sink_.Take(shard, *page);
    first.reset();
    if (in.hasNext()) first = ReadName(in.getNext());
  }
  sink_.End(shard);
}

}  // namespace troupe
