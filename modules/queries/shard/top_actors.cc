#include "troupe/queries/shard/top_actors.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "troupe/queries/shard/shard_scans.h"
#include "troupe/queries/shard/shard_walk.h"

namespace troupe {
namespace {

constexpr absl::Duration kTopWindow = absl::Seconds(2);
constexpr size_t kSlowWindowsKept = 5;
constexpr size_t kSamplesWanted = 2048;  // In one window. It ends early at four times as many.
constexpr uint32_t kSamplesTrusted = 8;  // An actor with fewer may have got them by chance.
constexpr absl::Duration kWalkPauseMin = absl::Seconds(10);

// Orders as AddToTop() does, but makes the name only if it may be needed.
void Offer(TopEntry::Kind kind, const ActorId& actor, uint64_t value, const WorkerSelf& self,
           std::vector<TopEntry>& top) {
  if (std::ssize(top) < kTopEntriesShown || value > top.back().value)
    AddToTop({{kind, self.NameOf(actor), value}}, top);
}

}  // namespace

void TopActors::Sample(const ActorId& actor) {
  ++samples_[actor];
  if (++sample_count_ == 4 * kSamplesWanted) EndWindow(self_.Now());
  // Even steps would always meet the same of several actors that take turns.
  jitter_ = jitter_ * 6364136223846793005 + 1442695040888963407;
  until_sample_ = 1 + (jitter_ >> 33) % (2 * stride_ - 1);
}

void TopActors::EndWindow(absl::Time now) {
  const double seconds =
      std::max(absl::ToDoubleSeconds(now - std::exchange(window_began_, now)), 0.001);
  const double rate_of_one = static_cast<double>(stride_) / seconds;
  // A simulation must not depend on the order of a hash table.
  std::vector<std::pair<int64_t, const ActorId*>> counts;
  for (const auto& [actor, count] : samples_) {
    if (stride_ == 1 || count >= kSamplesTrusted) counts.emplace_back(-int64_t{count}, &actor);
  }
  const auto end = counts.begin() + std::min(std::ssize(counts), kTopEntriesShown);
  std::partial_sort(counts.begin(), end, counts.end(), [](const auto& a, const auto& b) {
    return std::tie(a.first, *a.second) < std::tie(b.first, *b.second);
  });
  busiest_.clear();
  for (auto at = counts.begin(); at != end; ++at) {
    const double rate = std::ceil(static_cast<double>(-at->first) * rate_of_one);
    busiest_.push_back(
        {TopEntry::Kind::kBusiest, self_.NameOf(*at->second), static_cast<uint64_t>(rate)});
  }
  const double turns = static_cast<double>(std::exchange(sample_count_, 0)) * rate_of_one *
                       absl::ToDoubleSeconds(kTopWindow);
  stride_ = std::max<uint64_t>(1, static_cast<uint64_t>(turns) / kSamplesWanted);
  until_sample_ = 1;
  samples_.clear();

  std::vector<TopEntry>& slow = slowest_.emplace_back();
  for (auto& [type, times] : times_) {
    for (const auto& [method, time] : times.TakeSlow()) {
      const auto ms = static_cast<uint64_t>(absl::ToInt64Milliseconds(time));
      AddToTop({{TopEntry::Kind::kSlowest, method->name, ms}}, slow);
    }
  }
  if (slowest_.size() > kSlowWindowsKept) slowest_.pop_front();
}

void TopActors::Tick(absl::Time now) {
  if (now >= window_began_ + kTopWindow) EndWindow(now);
  if (now < next_walk_) return;
  if (now > asked_ + kTopWindow) return largest_.clear();  // They would grow old.
  next_walk_ = absl::InfiniteFuture();
  const auto step = [this](ServingShard& shard, const ActorId& from) {
    return Measure(shard, from);
  };
  self_.tasks.add(WalkShards(self_.host.timer(), local_shards_, step).then([this, now] {
    largest_ = std::exchange(measured_, {});
    row_bytes_.clear();
    next_walk_ = now + std::max(kWalkPauseMin, 10 * (self_.Now() - now));
  }));
}

// The rows come first, because the ids of all types are higher.
std::optional<ActorId> TopActors::Measure(ServingShard& shard, const ActorId& from) {
  if (from.type == 0) row_bytes_.clear();
  std::optional<ActorId> next;
  size_t looked_at = 0;
  shard.commits.store().Scan({from}, [&](const ActorId& id, const StoredActor& stored) {
    if (++looked_at > kScannedAtOnce) {
      next = id;
      return false;
    }
    const size_t bytes = SizeOfRow(stored.state);
    if (const auto row = RowId::Decode(id)) {
      row_bytes_[row->owner] += bytes;
    } else if (bytes > 0) {
      const auto rows = row_bytes_.find(id);
      Offer(TopEntry::Kind::kLargest, id, bytes + (rows == row_bytes_.end() ? 0 : rows->second),
            self_, measured_);
    }
    return true;
  });
  return next;
}

void TopActors::AddTo(std::vector<TopEntry>& top) const {
  asked_ = self_.Now();
  AddToTop(busiest_, top);
  AddToTop(largest_, top);
  for (const auto& slow : slowest_) AddToTop(slow, top);
}

}  // namespace troupe
