#include "troupe/ops/backup/cluster_hold.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kHoldsAskedAtOnce = 256;
constexpr absl::Duration kHoldChangeLimit = absl::Seconds(30);
constexpr absl::Duration kHoldChangeAgain = absl::Milliseconds(20);

void RequireWholeRestore(const Restoration& present) {
  if (present.stage != Restoration::Stage::kFilling) return;
  Throw(Failed(
      "the restore is not finished: run it again, or end it with `troupe restore --give-up`"));
}

}  // namespace

ShardId ClusterHold::AnyShard() const {
  const std::vector<ShardId> shards = calls_.shards();
  if (shards.empty()) Throw(Failed("no node of this cluster hosts any actors"));
  return shards.front();
}

Task<ClusterHold::Reading> ClusterHold::Read() {
  auto asking = calls_.Import(AnyShard(), [](auto request) { request.setReadNote(); });
  const Payload answer = co_await asking;
  const MessageIn<wire::ImportAnswer> in(answer.bytes());
  const auto restoration = Restoration::Decode(TextOf(in->getRestoration()));
  if (!restoration) co_await Fail("this command is older than the nodes: use their `troupe`");
  co_return Reading{*restoration, absl::FromUnixMillis(in->getNowMs())};
}

Task<Restoration> ClusterHold::Change(Next next) {
  kj::Timer& timer = ClientAccess(client_).timer();
  for (const kj::TimePoint late = timer.now() + ToKj(kHoldChangeLimit); timer.now() < late;) {
    auto reading = Read();
    const Reading present = co_await reading;
    Restoration wanted = next(present.restoration, present.now);
    if (wanted.Encode() == present.restoration.Encode()) {
      auto spreading = ForEachShard(calls_.shards(), kHoldsAskedAtOnce, [&](ShardId shard) {
        const auto ask = [&](auto request) { request.setAwaitRestoration(wanted.changes); };
        return calls_.Import(shard, ask).ignoreResult();
      });
      co_await spreading;
      co_return wanted;
    }
    ++wanted.changes;
    const std::string bytes = wanted.Encode();
    auto proposing =
        calls_.Import(AnyShard(), [&](auto request) { request.setSetRestoration(DataOf(bytes)); });
    co_await proposing;
    auto waiting = timer.afterDelay(ToKj(kHoldChangeAgain));
    co_await waiting;
  }
  co_await Fail("the voters have not stored whether the cluster is held: see `troupe status`");
  KJ_UNREACHABLE;
}

Task<Restoration> ClusterHold::ReleaseAsService() {
  return Change([](const Restoration& present, absl::Time now) {
    RequireWholeRestore(present);
    if (present.is_copy) {
      Throw(Failed(absl::StrCat("this cluster is a copy, or was restored from the backup of one; ",
                                kCopyIsNoService)));
    }
    if (present.changes == 0) Throw(Failed("this cluster was never restored, and is not held"));
    return present.Released(now);
  });
}

Task<Restoration> ClusterHold::ReleaseAsCopy(std::vector<std::string> hosts) {
  return Change([hosts = std::move(hosts)](const Restoration& present, absl::Time now) {
    RequireWholeRestore(present);
    if (!present.held() && !present.is_copy) {
      Throw(
          Failed("this cluster is not held, but runs as the service itself, so it cannot become "
                 "a copy: check --nodes"));
    }
    Restoration next = present.Released(now);
    next.is_copy = true;
    next.hosts = hosts;
    return next;
  });
}

}  // namespace troupe
