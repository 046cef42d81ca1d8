#include "troupe/actors/replication/cold_actors.h"
#include "troupe/runtime/backoff.h"

#include <kj/debug.h>
#include <algorithm>

#include <utility>

namespace troupe {
namespace {

// The first part is the whole of nearly every actor. It asks no budget, and many are read at once.
constexpr size_t kFirstPartBytes = 128 << 10;
constexpr size_t kLaterPartBytes = 1 << 20;
// Loads stop just before the memory is exhausted, which would refuse the calls of other actors.
constexpr uint64_t kLoadsUpToPercent = 88;
// An actor within this share of the budget is loaded in any case, so that it can be read and
// shrunk.
constexpr uint64_t kSmallActorShare = 64;
// How long a load waits for room. Idle objects leave the memory within that time.
constexpr absl::Duration kLoadWaitsForRoom = absl::Seconds(3);
// After a load was given up, the next attempt needs this pause, and a sixteenth of the budget more
// room. Without more room, the pause is kPausesWithoutRoom times as long.
constexpr Backoff kLoadPause{absl::Seconds(1), absl::Minutes(1)};
constexpr int kPausesWithoutRoom = 60;

// Removes what a read has covered that has stopped before `rest`.
void DropReadRanges(std::vector<IdRange>& ranges, const ActorId& rest) {
  auto last = std::ranges::find_if(
      ranges, [&rest](const IdRange& range) { return range.first < rest && rest <= range.end; });
  KJ_REQUIRE(last != ranges.end(), "a read has ended outside of its ranges");
  last->first = rest;
  ranges.erase(ranges.begin(), rest == last->end ? last + 1 : last);
}

}  // namespace

void ColdActors::Read(DiskRead read, kj::Function<void(const ActorId& end)> then) {
  const ActorId limit = read.backwards ? IdRange().first : IdRange().end;
  if (!store_.partial() || read.ranges.empty()) return then(limit);
  ReadImagesOf(std::move(read), [then = kj::mv(then), limit](const ReadImages& done) mutable {
    then(done.rest.value_or(limit));
  });
}

void ColdActors::ReadImagesOf(DiskRead read, kj::Function<void(const ReadImages&)> then) {
  const auto open = reads_.insert(reads_.end(), {nullptr, kj::mv(then)});
  open->pending = commits_.ReadFromDisk(std::move(read),
                                        [this, open](absl::Time, const ReadImages& done, auto&) {
                                          auto go_on = kj::mv(open->then);
                                          reads_.erase(open);
                                          go_on(done);
                                        });
}

void ColdActors::Load(const ActorId& actor, kj::Function<void()> then) {
  const auto [load, is_new] = loads_.try_emplace(actor);
  load->second.callbacks.push_back(kj::mv(then));
  if (!is_new) return;
  if (unloaded_.contains(actor) && store_.Has(actor)) return EndLoad(actor);
  unloaded_.erase(actor);  // Without its state in the store, it is not active.
  LoadStateAndRows(actor);
}

void ColdActors::LoadActorsThatMustRun(const std::function<void()>& then) {
  if (!store_.partial()) return then();
  const IdRange rows = IdRange::WakeRows(WakeRowId::kAtStart, WakeRowId::kListed);
  Read({{rows}}, [this, rows, then](const ActorId&) {
    std::vector<ActorId> actors;
    store_.Scan(rows, [&actors](const ActorId& row, const StoredActor&) {
      actors.emplace_back(OwnerOf(row));
      return true;
    });
    // A load may end at once. The extra count keeps `then` from running before all have begun.
    const auto left = std::make_shared<size_t>(actors.size() + 1);
    const auto count = [left, then] {
      if (--*left == 0) then();
    };
    for (const ActorId& actor : actors) Load(actor, [count] { count(); });
    count();
  });
}

void ColdActors::LoadStateAndRows(const ActorId& actor) {
  if (store_.FindWithTombstones(actor) != nullptr) return LoadRows(actor);
  Read({{IdRange::Only(actor)}}, [this, actor](const ActorId&) { LoadRows(actor); });
}

void ColdActors::LoadRows(const ActorId& actor) {
  const StoredActor* stored = store_.Find(actor);
  if (stored != nullptr && store_.partial())
    loads_.at(actor).unread = index_.RangesOf(actor, stored->books);
  GoOn(actor);
}

// The parts fit together, because the actor does not run meanwhile, and its rows are not evicted.
void ColdActors::GoOn(const ActorId& actor) {
  Loading& load = loads_.at(actor);
  // An actor that may run has all its rows, and must not lose them by a load that is given up.
  if (load.unread.empty() || (!unloaded_.contains(actor) && owner_.IsActive(actor))) {
    if (unloaded_.erase(actor) > 0) owner_.OnLoadedAfterAll(actor);
    return EndLoad(actor);
  }
  switch (Judge(load)) {
    case NextPart::kRead:
      return ReadPart(actor, load);
    case NextPart::kWait:
      // A load without the permit gives its memory to the one that has it, and later begins again.
      if (load.permit == nullptr) commits_.LetEvict(IdRange::RowsOf(actor));
      return waiting_.push_back(actor);
    case NextPart::kGiveUp:
      GiveUp(actor, load);
      return EndLoad(actor);
  }
}

uint64_t ColdActors::FreeBytes() const {
  const MemoryBudget& budget = memory_.budget();
  if (budget.limit_bytes() == 0) return UINT64_MAX;
  const uint64_t most = budget.limit_bytes() / 100 * kLoadsUpToPercent;
  return most - std::min(most, budget.used_bytes());
}

ColdActors::NextPart ColdActors::Judge(Loading& load) {
  MemoryBudget& budget = memory_.budget();
  if (load.read_bytes == 0 || budget.level() == MemoryLevel::kEnough) return NextPart::kRead;
  const bool has_room = FreeBytes() > 0;
  const bool is_small = load.read_bytes < std::max<uint64_t>(kLaterPartBytes, budget.limit_bytes() /
                                                                                  kSmallActorShare);
  if (is_small && has_room) return NextPart::kRead;
  if (load.permit == nullptr) load.permit = budget.TakeLoadPermit();
  if (load.permit == nullptr) return NextPart::kWait;
  if (is_small || has_room) return NextPart::kRead;
  load.gives_up = std::min(load.gives_up, clock_.Now() + kLoadWaitsForRoom);
  return clock_.Now() < load.gives_up ? NextPart::kWait : NextPart::kGiveUp;
}

void ColdActors::ReadPart(const ActorId& actor, const Loading& load) {
  const bool is_first = load.read_bytes == 0;
  DiskRead part{.ranges = load.unread,
                .bytes_max = is_first ? kFirstPartBytes : kLaterPartBytes,
                .usually_short = is_first};
  ReadImagesOf(std::move(part), [this, actor](const ReadImages& read) {
    Loading& loading = loads_.at(actor);
    loading.read_bytes += read.images.bytes().size();
    memory_.OnTaken(read.images.bytes().size());
    if (read.rest) {
      DropReadRanges(loading.unread, *read.rest);
    } else {
      loading.unread.clear();
    }
    GoOn(actor);
  });
}

void ColdActors::GiveUp(const ActorId& actor, const Loading& load) {
  const auto [at, is_first] = unloaded_.try_emplace(actor);
  Unloaded& unloaded = at->second;
  unloaded.read_bytes = load.read_bytes;
  unloaded.since = clock_.Now();
  unloaded.pause = is_first ? kLoadPause.min : kLoadPause.Next(unloaded.pause);
  unloaded.is_tried = false;
  commits_.LetEvict(IdRange::RowsOf(actor));
}

// Runs the callbacks that wait for the actor. A callback may add further ones, or call ListRows()
// or Clear(), so the loop looks the actor up again after each.
void ColdActors::EndLoad(const ActorId& actor) {
  loads_.at(actor).done = true;
  // If a callback throws, the others are dropped. That sends their calls back to their callers,
  // which retry them.
  KJ_ON_SCOPE_FAILURE({
    if (const auto load = loads_.find(actor); load != loads_.end() && load->second.done)
      loads_.erase(load);
  });
  for (auto load = loads_.find(actor); load != loads_.end() && load->second.done;
       load = loads_.find(actor)) {
    auto& callbacks = load->second.callbacks;
    if (callbacks.empty()) return (void)loads_.erase(load);
    auto then = kj::mv(callbacks.front());
    callbacks.pop_front();
    then();
  }
}

void ColdActors::Tick() {
  for (const ActorId& actor : std::exchange(waiting_, {})) {
    const auto found = loads_.find(actor);
    if (found == loads_.end()) continue;  // A callback of another load has called Clear().
    Loading& load = found->second;
    if (load.permit != nullptr) {
      GoOn(actor);
      continue;
    }
    load.permit = memory_.budget().TakeLoadPermit();
    if (load.permit == nullptr) {
      waiting_.push_back(actor);
    } else {
      load.read_bytes = 0;
      LoadRows(actor);
    }
  }
  std::vector<ActorId> due;
  for (const auto& [actor, unloaded] : unloaded_) {
    const bool has_more_room =
        FreeBytes() > unloaded.read_bytes + memory_.budget().limit_bytes() / 16;
    const absl::Duration pause = unloaded.pause * (has_more_room ? 1 : kPausesWithoutRoom);
    if (clock_.Now() >= unloaded.since + pause && !IsLoading(actor)) due.push_back(actor);
  }
  for (const ActorId& actor : due) {
    const auto unloaded = unloaded_.find(actor);
    if (unloaded == unloaded_.end() || !loads_.try_emplace(actor).second) continue;
    unloaded->second.is_tried = true;
    LoadStateAndRows(actor);
  }
}

void ColdActors::Clear() {
  reads_.clear();
  waiting_.clear();
  unloaded_.clear();
  for (auto& [actor, load] : std::exchange(loads_, {})) {
    while (!load.callbacks.empty()) load.callbacks.pop_front();  // Sends their calls back in order.
  }
}

// ---- Eviction

bool ColdActors::LetGo(const ActorId& actor) {
  const StoredActor* stored = store_.Find(actor);
  if (stored == nullptr) return false;
  commits_.LetEvict(IdRange::Only(actor));
  LetColdRowsGo(actor);
  for (const IdRange& range : index_.RangesOf(actor, stored->books)) commits_.LetEvict(range);
  return true;
}

void ColdActors::LetColdRowsGo(const ActorId& actor) {
  if (!commits_.durable()) return;
  commits_.LetEvict({IdRange::RowsBeforeCold(actor).end, IdRange::RowsAfterCold(actor).first});
}

void ColdActors::LetAllGo() {
  if (commits_.durable()) commits_.LetEvict({});
}

// ---- Unloaded actors

bool ColdActors::NeedsNoMemory(ActorView entry) const {
  if ((unloaded_.empty() && waiting_.empty()) || entry.type != kRowType) return false;
  const ActorView owner = OwnerOf(entry);
  if (const auto load = loads_.find(owner); load != loads_.end() &&
                                            load->second.permit == nullptr &&
                                            std::ranges::count(waiting_, load->first) > 0)
    return true;
  const auto unloaded = unloaded_.find(owner);
  return unloaded != unloaded_.end() && !unloaded->second.is_tried;
}

void ColdActors::ListRows(const ActorId& actor, kj::Function<void()> then) {
  Loading& load = loads_[actor];
  load.callbacks.push_front(kj::mv(then));
  load.done = false;
  load.permit = nullptr;
  ListFrom(actor, IdRange::RowsOf(actor).first, {});
}

// Each part is evicted as soon as the ids of its rows are noted.
void ColdActors::ListFrom(const ActorId& actor, const ActorId& first, std::vector<uint64_t> rows) {
  const IdRange rest{first, IdRange::RowsOf(actor).end};
  ReadImagesOf({{rest}, kLaterPartBytes},
               [this, actor, rest, rows = std::move(rows)](const ReadImages& read) mutable {
                 store_.Scan({rest.first, read.rest.value_or(rest.end)},
                             [&rows](const ActorId& row, const StoredActor& stored) {
                               if (!stored.tombstone()) rows.push_back(RowId::Decode(row)->id);
                               return true;
                             });
                 if (read.rest) return ListFrom(actor, *read.rest, std::move(rows));
                 if (const auto unloaded = unloaded_.find(actor); unloaded != unloaded_.end())
                   unloaded->second.rows = std::move(rows);
                 EndLoad(actor);
               });
}

}  // namespace troupe
