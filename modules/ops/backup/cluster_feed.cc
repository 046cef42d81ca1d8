#include "troupe/ops/backup/cluster_feed.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/client_access.h"
#include "troupe/membership/cluster.codec.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/ops/backup/cluster_export.h"
#include "troupe/ops/backup/feed_mutations.h"
#include "troupe/ops/export.codec.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// A node that has died costs one request this long. The next has the new cluster map.
constexpr absl::Duration kFeedAnswerLimit = absl::Seconds(1);
constexpr absl::Duration kFeedPageLimit = absl::Seconds(10);  // A page may wait for a busy disk.
constexpr absl::Duration kScanSlice = absl::Seconds(1);
constexpr size_t kCatchUpsAtOnce = 16;
constexpr size_t kScansAtOnce = 4;
constexpr int kReadsInARowMax = 4;

// Holds take one part of the time in so many, averaged over kHoldsAveraged (A6).
constexpr int kTimePerHold = 200;
constexpr absl::Duration kHoldsAveraged = absl::Minutes(1);
// Half of what can be saved up is only for a cut that follows such a gap. Otherwise nothing would
// be left on a busy cluster, and a single long hold would stop the points for many seconds.
constexpr absl::Duration kGapForReserve = absl::Seconds(3);
// A hold follows only a reading that all workers have answered within this time. Its limit is a few
// times as long as that reading, so an archiver that dies or freezes delays calls only briefly.
constexpr absl::Duration kPromptReading = absl::Milliseconds(400);
constexpr int kHoldLimitPerReading = 2;

Updates EntriesOfFeed(ShardId shard, capnp::Data::Reader bytes) {
  const auto entries = Updates::Check({bytes.asChars().begin(), bytes.size()});
  if (!entries) Throw(Failed(absl::StrCat("shard ", shard, " has sent malformed entries")));
  return *entries;
}

template <typename Value>
std::vector<ShardId> ShardsIn(const std::map<ShardId, Value>& map) {
  std::vector<ShardId> shards;
  shards.reserve(map.size());
  for (const auto& entry : map) shards.push_back(entry.first);
  return shards;
}

// Reads an answer where it lies.
struct FeedAnswerIn {
  explicit FeedAnswerIn(const Payload& answer) : reader(answer.words()) {}
  capnp::FlatArrayMessageReader reader;
  wire::FeedAnswer::Reader root = reader.getRoot<wire::FeedAnswer>();
};

}  // namespace

ClusterFeed::ClusterFeed(Client& client, FeedSink& sink, FedShards which, CutHead last)
    : client_(client),
      sink_(sink),
      which_(which),
      last_(std::move(last)),
      generation_(last_.generation) {
  for (const auto& [shard, at] : last_.shards) {
    places_[shard] = {shard, at.lineage, at.batch, at.batch};
    if (at.has_losses) with_losses_.insert(shard);
  }
}

absl::Time ClusterFeed::Now() const { return ClientAccess(client_).host().clock().Now(); }

// ---- Requests

void ClusterFeed::ChooseShards() {
  const SharedMap map = ClientAccess(client_).map();
  if (map == nullptr) Throw(Disconnected("the nodes now form another cluster"));
  if (map == map_) return;
  map_ = nullptr;
  std::set<uint64_t> left_out;
  for (const HostedType& type : map->types) {
    if (which_ == FedShards::kDurable && !type.durable) left_out.insert(type.id);
  }
  calls_.emplace(client_, AddressesOfAllBut(left_out, *map));
  // The numbers of batches mean nothing in another generation.
  if (std::exchange(generation_, map->generation) != map->generation) places_.clear();
  std::erase_if(places_, [this](const auto& place) { return !calls_->Has(place.first); });
  std::erase_if(scans_, [this](const auto& scan) { return !places_.contains(scan.first); });
  std::map<std::pair<Boot, ShardId>, WorkerRoute> workers;
  for (const ShardId shard : calls_->shards()) {
    places_.try_emplace(shard, FeedPlace{shard});
    const NodeEntry* const node = map->FindBoot(map->shards[shard].primary);
    if (node == nullptr) Throw(Disconnected(absl::StrCat("shard ", shard, " has no primary")));
    workers[{node->boot, shard % node->workers}].shards.push_back(shard);
  }
  if (workers.empty()) Throw(Disconnected("no node hosts a type that the archive keeps"));
  workers_.clear();
  for (auto& [id, worker] : workers) workers_.push_back(std::move(worker));
  map_ = map;
}

kj::Promise<Payload> ClusterFeed::Ask(ShardId shard, std::span<const ShardId> places,
                                      const WriteRequest& write, absl::Duration limit) {
  capnp::MallocMessageBuilder message;
  auto request = message.initRoot<wire::FeedRequest>();
  auto list = request.initPlaces(static_cast<unsigned>(places.size()));
  for (unsigned i = 0; i < list.size(); ++i) places_.at(places[i]).WriteTo(list[i]);
  write(request);
  auto late = ClientAccess(client_).timer().afterDelay(ToKj(limit)).then([shard, limit] {
    return kj::Promise<Payload>(Disconnected(absl::StrCat(
        "the primary of shard ", shard, " has not answered within ", absl::FormatDuration(limit))));
  });
  // The call has the usual deadline. With one as short as a hold, a node whose clock has run ahead
  // of this one would take each request for late, as long as the link lasts.
  return calls_->Call(shard, kFeedMethod, Payload::Of(message))
      .then([this](Payload&& answer) {
        if (FeedAnswerIn(answer).root.getGeneration() != generation_)
          Throw(Disconnected("the cluster has been recovered from one of its nodes"));
        return kj::mv(answer);
      })
      .exclusiveJoin(kj::mv(late));
}

// Ends when the work has ended for all, also if some of it fails.
kj::Promise<void> ClusterFeed::ForEachWorker(
    const std::function<kj::Promise<void>(const WorkerRoute&)>& work) {
  auto all = kj::heapArrayBuilder<kj::Promise<void>>(workers_.size());
  for (const WorkerRoute& worker : workers_) all.add(work(worker));
  return kj::joinPromises(all.finish());
}

// ---- Answers

// Returns true if the answer has entries of the shard.
bool ClusterFeed::TakeShard(wire::FeedAnswer::Shard::Reader in) {
  using enum wire::FeedAnswer::Status;
  const ShardId shard = in.getShard();
  const Version position{in.getEpoch(), in.getSeq()};
  // A former primary has not applied what its successor has shown, which is no reason for a scan.
  if (in.getStatus() == ABSENT || !places_.contains(shard) ||
      position.epoch < map_->shards[shard].epoch) {
    if (places_.contains(shard)) absent_ = shard;
    Throw(Disconnected(absl::StrCat("shard ", shard, " is moving, or closed for a restore")));
  }
  FeedPlace& place = places_.at(shard);
  place.seen = position;
  in.getHasLosses() ? (void)with_losses_.insert(shard) : (void)with_losses_.erase(shard);
  if (in.getStatus() == BEHIND) behind_[shard] = position;
  if (in.getStatus() != UNKNOWN) return in.getStatus() == READ;
  sink_.BeginScan(shard);
  place = {shard, in.getLineage(), position, position};
  scans_[shard] = {};
  ++counts_.scans;
  return false;
}

void ClusterFeed::TakeChanges(ShardId shard, capnp::Data::Reader bytes) {
  const Updates entries = EntriesOfFeed(shard, bytes);
  sink_.TakeChanges(shard, entries);
  FeedPlace& place = places_.at(shard);
  for (const ActorUpdate& entry : entries) place.OnEntry(entry);
}

// `from` moves only when all parts have come. The entries of a reading that breaks off do no harm,
// because they come again.
Task<void> ClusterFeed::TakeReading(const WorkerRoute& worker, uint64_t reading,
                                    kj::Promise<Payload>& first) {
  std::map<ShardId, Version> read;
  for (kj::Promise<Payload> asking = kj::mv(first);;) {
    const Payload answer = co_await asking;
    const FeedAnswerIn in(answer);
    longest_hold_ = std::max(longest_hold_, absl::Microseconds(in.root.getHeldMicros()));
    for (const auto shard : in.root.getShards()) {
      if (!TakeShard(shard)) continue;
      read[shard.getShard()] = {shard.getEpoch(), shard.getSeq()};
      sink_.BeginRun(shard.getShard());
    }
    for (const auto entries : in.root.getEntries()) {
      if (!read.contains(entries.getShard()))
        Throw(Failed("a node has sent entries of an unlisted shard"));
      TakeChanges(entries.getShard(), entries.getBytes());
    }
    const uint32_t next = in.root.getNextPart();
    if (next == 0) break;
    const auto write = [reading, next](auto request) {
      request.setReading(reading);
      request.setPart(next);
    };
    asking = Ask(worker.shards.front(), {}, write, kFeedPageLimit);
  }
  for (const auto& [shard, position] : read) places_.at(shard).from = position;
}

// ---- Reading

Task<void> ClusterFeed::Read() {
  last_read_.reset();
  ChooseShards();
  const absl::Time scans_until = Now() + kScanSlice;
  for (int reads = 0; reads < kReadsInARowMax && !last_read_ && Now() < scans_until; ++reads) {
    const absl::Time began = Now();
    auto reading = ReadWorkers();
    auto read = co_await Settled(reading);
    if (!read.ok()) {
      auto finding = FindNewerMap();
      const bool has_found = co_await finding;
      if (!has_found || reads + 1 == kReadsInARowMax || Now() >= scans_until) read.value();
      ChooseShards();
      continue;
    }
    if (behind_.empty() && scans_.empty()) last_read_ = Now() - began;
    auto catching = ForEachShard(ShardsIn(behind_), kCatchUpsAtOnce,
                                 [this](ShardId shard) { return CatchUp(shard).AsPromise(); });
    co_await catching;
    auto scanning = ForEachShard(ShardsIn(scans_), kScansAtOnce, [this, scans_until](ShardId one) {
      return Scan(one, scans_until).AsPromise();
    });
    co_await scanning;
  }
}

// While shards move, nodes send their clients a map only every few seconds. But a client asks for
// one at once if a former primary sends a call back.
Task<bool> ClusterFeed::FindNewerMap() {
  if (const std::optional<ShardId> shard = absent_) {
    const uint64_t reading = ClientAccess(client_).host().RandomId().lo;
    const auto write = [reading](auto request) {
      request.setReading(reading);
      request.setRead();
    };
    auto asking = Ask(*shard, {}, write, kFeedAnswerLimit);
    const Payload answer = co_await asking;
  }
  co_return ClientAccess(client_).map() != map_;
}

Task<void> ClusterFeed::ReadWorkers() {
  behind_.clear();
  absent_.reset();
  const uint64_t reading = ClientAccess(client_).host().RandomId().lo;
  return ForEachWorker([this, reading](const WorkerRoute& worker) {
    const auto write = [reading](auto request) {
      request.setReading(reading);
      request.setRead();
    };
    auto first = Ask(worker.shards.front(), worker.shards, write, kFeedAnswerLimit);
    return TakeReading(worker, reading, first).AsPromise();
  });
}

// What changes while the pages are read comes after behind_, and so is read again.
Task<void> ClusterFeed::CatchUp(ShardId shard) {
  sink_.BeginRun(shard);
  for (ActorId first;;) {
    const auto write = [&first](auto request) { Write(first, request.initChangesFrom()); };
    auto asking = Ask(shard, {&shard, 1}, write, kFeedPageLimit);
    const Payload answer = co_await asking;
    const FeedAnswerIn in(answer);
    if (!TakeShard(in.root.getShards()[0])) co_return;
    TakeChanges(shard, in.root.getEntries()[0].getBytes());
    if (!in.root.hasNextPage()) break;
    first = codec::ReadOrThrow<ActorId>(in.root.getNextPage());
  }
  places_.at(shard).from = behind_.at(shard);
}

// Reads one page at least, so that a scan goes on however long the changes take.
Task<void> ClusterFeed::Scan(ShardId shard, absl::Time until) {
  const ShardId oldest = scans_.begin()->first;
  for (bool must = shard == oldest; std::exchange(must, false) || Now() < until;) {
    const auto write = [&](auto request) { Write(scans_.at(shard), request.initScanFrom()); };
    auto asking = Ask(shard, {&shard, 1}, write, kFeedPageLimit);
    const Payload answer = co_await asking;
    const FeedAnswerIn in(answer);
    if (!TakeShard(in.root.getShards()[0])) co_return;
    sink_.TakeScanned(shard, EntriesOfFeed(shard, in.root.getEntries()[0].getBytes()));
    if (!in.root.hasNextPage()) co_return (void) scans_.erase(shard);
    scans_.at(shard) = codec::ReadOrThrow<ActorId>(in.root.getNextPage());
  }
}

// ---- Cutting

std::string ClusterFeed::WhyNoCut() const {
  if (!scans_.empty()) return absl::StrCat(scans_.size(), " shards are being scanned");
  if (!last_read_) return "the changes come faster than they are read";
  if (*last_read_ > kPromptReading) {
    return absl::StrCat("a node has taken ", absl::ToInt64Milliseconds(*last_read_),
                        " ms to answer, and calls would wait as long for a cut");
  }
  const bool takes_reserve = Now() >= last_cut_ + kGapForReserve;
  if (holds_paid_ > Now() - (takes_reserve ? absl::ZeroDuration() : kHoldsAveraged / 2))
    return "cuts take so long that they would slow the cluster";
  return "";
}

// Each shard is held back from before the first release until its own. So nothing that a shard does
// after its cut reaches another before that one's cut.
Task<CutHead> ClusterFeed::Cut() {
  const absl::Duration limit =
      kHoldLimitDefault + kHoldLimitPerReading * last_read_.value_or(absl::ZeroDuration());
  last_read_.reset();
  const uint64_t reading = ClientAccess(client_).host().RandomId().lo;
  const absl::Time began = Now();
  int64_t at_ms = absl::ToUnixMillis(last_.at) + 1;
  auto holding = ForEachWorker([&](const WorkerRoute& worker) {
    const auto write = [&](auto request) {
      request.setReading(reading);
      request.setHold(static_cast<uint32_t>(absl::ToInt64Milliseconds(limit)));
    };
    return Ask(worker.shards.front(), worker.shards, write, limit).then([&at_ms](Payload&& answer) {
      at_ms = std::max(at_ms, FeedAnswerIn(answer).root.getNowMs());
    });
  });
  auto held = co_await Settled(holding);
  longest_hold_ = absl::ZeroDuration();
  auto releasing = ForEachWorker([this, reading](const WorkerRoute& worker) {
    const auto write = [reading](auto request) {
      request.setReading(reading);
      request.setRelease();
    };
    auto first = Ask(worker.shards.front(), {}, write, kFeedAnswerLimit);
    return TakeReading(worker, reading, first).AsPromise();
  });
  auto released = co_await Settled(releasing);
  // A worker whose hold has run out does not say so. And no hold outlasts its limit, however long
  // this process or that node was frozen.
  if (!held.ok() || !released.ok()) longest_hold_ = Now() - began;
  longest_hold_ = std::min(longest_hold_, limit);
  holds_paid_ = std::max(holds_paid_, began - kHoldsAveraged) + kTimePerHold * longest_hold_;
  ++counts_.holds;
  counts_.held += longest_hold_;
  held.value();
  released.value();
  if (!behind_.empty() || !scans_.empty())
    co_await Fail(Disconnected("a shard has changed too much between two requests"));
  auto confirming = Confirm();
  co_await confirming;
  last_cut_ = began;
  last_.loss = LossSinceLastCut();
  last_.at = absl::FromUnixMillis(at_ms);
  last_.cluster = map_->cluster;
  last_.generation = generation_;
  last_.shards.clear();
  for (const auto& [shard, place] : places_) {
    last_.shards.emplace_hint(
        last_.shards.end(), shard,
        ShardPosition{place.lineage, place.from, with_losses_.contains(shard)});
  }
  co_return last_;
}

// A former primary may not know that it is one, and would have held nothing back.
Task<void> ClusterFeed::Confirm() {
  const auto write = [this](auto request) { request.setConfirm(types_version_); };
  auto asking = Ask(workers_.front().shards.front(), {}, write, kFeedAnswerLimit);
  const Payload answer = co_await asking;
  const FeedAnswerIn in(answer);
  const auto map = in.root.getMap();
  const auto epochs = map.getEpochs();
  bool is_same = epochs.size() == map_->shards.size();
  for (ShardId shard = 0; is_same && shard < epochs.size(); ++shard) {
    // A shard that nobody hosted must not have begun to serve either.
    if (const auto place = places_.find(shard); place != places_.end()) {
      is_same = epochs[shard] == place->second.from.epoch;
    } else if (which_ == FedShards::kAll || map_->IsDurable(shard)) {
      is_same = epochs[shard] == map_->shards[shard].epoch;
    }
  }
  if (!is_same && !Mutated(kCutNotConfirmed))
    co_await Fail(Disconnected("a shard has got another primary during the cut"));
  if (const absl::Status known = CheckKnowsLevel("the cluster", map.getFormatLevel()); !known.ok())
    co_await Fail(std::string(known.message()));
  const auto restoration = Restoration::Decode(TextOf(map.getRestoration()));
  if (!restoration) co_await Fail("a node has sent a malformed cluster map");
  last_.format_level = map.getFormatLevel();
  last_.restoration = restoration.value_or(Restoration());
  if (!map.hasTypes()) co_return;
  last_.types.clear();
  for (const auto type : map.getTypes())
    last_.types.push_back(codec::ReadOrThrow<HostedType>(type));
  types_version_ = map.getVersion();
}

std::string ClusterFeed::LossSinceLastCut() const {
  if (last_.shards.empty()) return "";
  size_t lost = 0, damaged = 0;
  for (const auto& [shard, place] : places_) {
    const auto before = last_.shards.find(shard);
    if (before == last_.shards.end() || map_->roles[map_->RoleOf(shard)].starts_empty) continue;
    lost += before->second.lineage != place.lineage;
    damaged += !before->second.has_losses && with_losses_.contains(shard);
  }
  std::vector<std::string> losses;
  if (generation_ != last_.generation)
    losses.emplace_back("the cluster was recovered from one node");
  if (lost > 0) losses.push_back(absl::StrCat(lost, " shards were lost, and have started empty"));
  if (damaged > 0) losses.push_back(absl::StrCat(damaged, " shards have got damaged records"));
  return absl::StrJoin(losses, "; ");
}

}  // namespace troupe
