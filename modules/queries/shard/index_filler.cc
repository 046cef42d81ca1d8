#include "troupe/queries/shard/index_filler.h"

#include <algorithm>
#include <utility>

#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// A step takes about a millisecond, and the worker then rests for as long.
constexpr size_t kFilledAtOnce = 512;
constexpr size_t kFillReadBytes = 64 << 10;
constexpr absl::Duration kFillPause = absl::Milliseconds(1);
// A round sends a letter to each shard that gets entries. So it must have many entries for each.
constexpr size_t kRoundBytes = 512 << 10;
constexpr absl::Duration kFillPollMax = absl::Milliseconds(200);
constexpr absl::Duration kProposeAgain = absl::Milliseconds(250);

bool IsEmptyRange(const IdRange& range) { return range.first >= range.end; }

}  // namespace

void IndexFiller::Tick() {
  if (is_working_ || self_.map == nullptr || settled_ == self_.map) return;
  bool is_settled = true;
  bool has_job = false;
  for (ShardId id = 0; id < local_shards_.all().size(); ++id) {
    if (local_shards_.Find(id) == nullptr ||
        self_.map->shards[id].primary != self_.introduction.boot)
      continue;
    ServingShard* const shard = local_shards_.FindServing(id);
    const bool needs_job = shard != nullptr && FindJob(*shard).has_value();
    has_job |= needs_job && shard->MayChange();
    is_settled &= shard != nullptr && !ProposeComplete(*shard) && !needs_job;
  }
  if (is_settled) settled_ = self_.map;
  if (!has_job) return;
  is_working_ = true;
  working_ =
      Work()
          .AsPromise()
          .catch_([this](kj::Exception&& error) {
            self_.host.log().Error("an index could not be filled", {{"error", Words(error)}});
          })
          .then([this] { is_working_ = false; })
          .eagerlyEvaluate(nullptr);
}

std::optional<IndexFiller::Job> IndexFiller::FindFilling(ServingShard& shard) {
  for (const KeptIndex& index : indexes_.all()) {
    if (index.edition() != 0 && indexes_.NumberOf(shard, index) &&
        indexes_.ProgressOf(shard, index.edition()).has_filled == 0)
      return Job{shard.id(), shard.commits.epoch(), index.edition()};
  }
  return std::nullopt;
}

// Filling comes first, on all nodes, because lookups wait for it.
std::optional<IndexFiller::Job> IndexFiller::FindJob(ServingShard& shard) {
  const auto is_filling = [](const KeptIndex& index) {
    return index.standing.stage == IndexStanding::Stage::kFilling;
  };
  if (std::ranges::any_of(indexes_.all(), is_filling)) return FindFilling(shard);
  for (const IndexProgress& progress : indexes_.ProgressOf(shard)) {
    if (indexes_.FindEdition(progress.edition) == nullptr)
      return Job{shard.id(), shard.commits.epoch(), progress.edition};
  }
  return std::nullopt;
}

// Returns true while the map lacks a completion that this shard knows of. A report is true even if
// its arrival here is not safe yet, because it has left its sender only when that was.
bool IndexFiller::ProposeComplete(ServingShard& shard) {
  bool waits = false;
  for (const KeptIndex& index : indexes_.all()) {
    if (index.standing.stage != IndexStanding::Stage::kFilling ||
        indexes_.ProgressOf(shard, index.edition()).reports < indexes_.CountShards(index))
      continue;
    waits = true;
    if (self_.Now() < next_proposal_) break;
    const std::string key = IndexMemo::KeyOf(index.type->id, index.declared.id);
    const std::string before(self_.map->MemoOf(key));
    IndexMemo memo = IndexMemo::Decode(before);
    memo.complete = index.edition();
    self_.control.Propose(SetMemo{key, before, memo.Encode()});
  }
  if (waits && self_.Now() >= next_proposal_) next_proposal_ = self_.Now() + kProposeAgain;
  return waits;
}

ServingShard* IndexFiller::ShardOf(const Job& job) const {
  ServingShard* const shard = local_shards_.FindServing(job.shard);
  const bool goes_on = shard != nullptr && shard->commits.epoch() == job.epoch;
  return goes_on && shard->MayChange() ? shard : nullptr;
}

kj::Promise<void> IndexFiller::Pause(absl::Duration time) {
  return self_.host.timer().afterDelay(ToKj(time));
}

// A job that is interrupted begins again after a later tick, here or on the next primary.
Task<void> IndexFiller::Work() {
  for (ShardId id = 0; id < local_shards_.all().size();) {
    ServingShard* const shard = local_shards_.FindServing(id);
    const std::optional<Job> job = shard == nullptr ? std::nullopt : FindJob(*shard);
    bool is_done = false;
    if (job && ShardOf(*job) != nullptr) {
      job_ = *job;
      round_ = {};
      auto working = indexes_.FindEdition(job_.edition) != nullptr ? Fill() : Sweep();
      is_done = co_await working;
      round_ = {};
    }
    if (!is_done) ++id;
  }
}

kj::Promise<std::optional<IdRange>> IndexFiller::Step(IdRange range, Visit visit) {
  ServingShard* const shard = ShardOf(job_);
  if (shard == nullptr) return std::optional<IdRange>();
  auto rest = kj::newPromiseAndFulfiller<std::optional<IdRange>>();
  auto scan = [this, range, visit, waiter = kj::mv(rest.fulfiller)](const ActorId& end) mutable {
    ServingShard* const serving = waiter->isWaiting() ? ShardOf(job_) : nullptr;
    if (serving == nullptr) return;
    IdRange left{std::min(end, range.end), range.end};
    size_t count = 0;
    serving->commits.store().Scan({range.first, left.first},
                                  [&](const ActorId& id, const StoredActor& stored) {
                                    if (++count > kFilledAtOnce) {
                                      left.first = id;
                                      return false;
                                    }
                                    if (!stored.tombstone()) (this->*visit)(*serving, id, stored);
                                    return true;
                                  });
    waiter->fulfill(std::move(left));
  };
  shard->cold.Read({{std::move(range)}, kFillReadBytes}, kj::mv(scan));
  // A callback that is dropped rejects the promise.
  return rest.promise.catch_([](kj::Exception&&) { return std::optional<IdRange>(); });
}

// ---- Filling

Task<bool> IndexFiller::Fill() {
  const KeptIndex& index = *indexes_.FindEdition(job_.edition);
  for (IdRange range{{index.type->id, ""}, {index.type->id + 1, ""}}; !IsEmptyRange(range);) {
    const ServingShard* const shard = ShardOf(job_);
    if (shard == nullptr || !shard->space.WhyNoMemory(MemoryLevel::kFull).empty()) co_return false;
    auto stepping = Step(range, &IndexFiller::Gather);
    std::optional<IdRange> rest = co_await stepping;
    if (!rest) co_return false;
    range = *std::move(rest);
    auto finishing = round_.bytes >= kRoundBytes || IsEmptyRange(range)
                         ? FinishRound().AsPromise()
                         : Pause(kFillPause).then([] { return true; });
    const bool goes_on = co_await finishing;
    if (!goes_on || indexes_.FindEdition(job_.edition) == nullptr) co_return false;
  }
  ServingShard* const shard = ShardOf(job_);
  if (shard == nullptr) co_return false;
  IndexProgress progress = indexes_.ProgressOf(*shard, job_.edition);
  progress.has_filled = 1;
  indexes_.SetProgress(*shard, progress);
  indexes_.Post(*shard, index, 0, {.has_filled = true});
  co_return true;
}

// The store has the actor as the last batch has left it. IndexUpdates sends what later ones change.
void IndexFiller::Gather(ServingShard& shard, const ActorId& actor, const StoredActor& stored) {
  const KeptIndex* const index = indexes_.FindEdition(job_.edition);
  const auto values =
      index == nullptr ? std::nullopt : index->ValuesOf(shard.commits.store(), actor, &stored);
  if (!values) return;
  const std::string place = values->PlaceOf(actor.key);
  IndexLetter::AppendChange(
      IndexLetter::Change::kAdd, place,
      round_.unsent[ShardNumberOfPlace(place) % indexes_.CountShards(*index)]);
  round_.bytes += place.size();
}

std::string IndexFiller::TakeUnsent(const ServingShard& from, uint64_t edition, uint64_t to) {
  const auto found = round_.unsent.find(to);
  if (found == round_.unsent.end() || edition != job_.edition || from.id() != job_.shard ||
      from.commits.epoch() != job_.epoch || Mutated(kChangeOvertakesFilling))
    return "";
  return std::exchange(found->second, {});
}

Task<bool> IndexFiller::FinishRound() {
  const KeptIndex* const index = indexes_.FindEdition(job_.edition);
  ServingShard* const shard = ShardOf(job_);
  if (index == nullptr || shard == nullptr) co_return false;
  const Round full = std::exchange(round_, {.receipt = self_.host.RandomId().lo | 1});
  for (const auto& [to, changes] : full.unsent)
    indexes_.Post(*shard, *index, to, {.changes = changes, .asks_receipt = round_.receipt});
  round_.awaited = Mutated(kFilledWithoutReceipts) ? 0 : full.unsent.size();
  for (int polls = 1; round_.awaited > 0; ++polls) {
    auto pause = Pause(std::min(polls * kFillPause, kFillPollMax));
    co_await pause;
    if (ShardOf(job_) == nullptr || indexes_.FindEdition(job_.edition) == nullptr) co_return false;
  }
  co_return true;
}

void IndexFiller::OnReceipt(uint64_t receipt) {
  if (receipt == round_.receipt && round_.awaited > 0) --round_.awaited;
}

// ---- Sweeping

// The store shows an entry only after its batch, so each step first waits for the last one.
Task<bool> IndexFiller::Sweep() {
  IdRange range{IndexRowId{job_.edition}.Encode(), IndexRowId{job_.edition + 1}.Encode()};
  uint64_t batch = 0;
  for (int polls = 1; !IsEmptyRange(range); ++polls) {
    auto pause = Pause(std::min(polls * kFillPause, kFillPollMax));
    co_await pause;
    const ServingShard* const shard = ShardOf(job_);
    if (shard == nullptr) co_return false;
    if (polls == 1) batch = shard->commits.newest_batch();
    if (!shard->commits.IsSafe({batch})) continue;
    auto stepping = Step(range, &IndexFiller::Erase);
    std::optional<IdRange> rest = co_await stepping;
    if (!rest) co_return false;
    range = *std::move(rest);
    polls = 0;
  }
  ServingShard* const shard = ShardOf(job_);
  if (shard != nullptr) indexes_.EraseProgress(*shard, job_.edition);
  co_return shard != nullptr;
}

// NOLINTNEXTLINE(readability-convert-member-functions-to-static): it is a Visit.
void IndexFiller::Erase(ServingShard& shard, const ActorId& entry, const StoredActor& /*stored*/) {
  shard.commits.Store(entry, nullptr);
}

}  // namespace troupe
