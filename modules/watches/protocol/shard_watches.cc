#include "troupe/watches/protocol/shard_watches.h"

#include <algorithm>

#include "troupe/actors/state/actor_books.h"

namespace troupe {
namespace {

constexpr size_t kSearchedBytesAtOnce = 3 << 10;  // Of the index. About 30 actors.
constexpr kj::Duration kSearchPause = 30 * kj::MILLISECONDS;

ActorId RowOfWatches(const ActorId& actor, TableId table) {
  return RowId{actor, IdOfRow(table, kHeadRow)}.Encode();
}

IdRange ListedRows() { return IdRange::WakeRows(WakeRowId::kListed, WakeRowId::kFirstTime); }

}  // namespace

WatchTable StoredWatches(const ActorStore& store, const ActorId& actor) {
  const StoredActor* row = store.Find(RowOfWatches(actor, Watches::kTable));
  return row == nullptr ? WatchTable() : WatchTable::Decode(*row->state);
}

bool ShardWatches::Subject::HasEnded(const ClusterState& map) const {
  Watched watch;
  watch.target.type = is_node ? 0 : 1;  // Any type of actor will do.
  watch.shard = shard;
  watch.since = since;
  return EndShown(watch, map).has_value();
}

// After a restore, the activations go on with another object of this class.
ShardWatches::~ShardWatches() noexcept {
  for (ActiveWatches& active : *active_) active.compared = false;
}

std::shared_ptr<ActiveWatches> ShardWatches::Add(const ActorId& actor, WatchSnapshot lists) {
  Note(lists);
  const auto entry = active_->insert(active_->end(), {actor, std::move(lists)});
  auto remove = [this, alive = weak_from_this(), all = active_, entry](auto*) {
    if (!entry->compared && !alive.expired()) {  // The activation has ended before it could look.
      must_search_ = true;
      search_.Request();
    }
    all->erase(entry);
  };
  return {&*entry, remove};
}

// Notes what is watched. Returns true if the watcher must look at the map.
bool ShardWatches::Note(const WatchSnapshot& lists) {
  if (lists == nullptr || lists->watched.empty()) return false;
  const ClusterState& map = shard_.worker.map();
  if (lists->cluster != map.cluster) return true;  // It was restored.
  bool ended = false;
  for (const Watched& watch : lists->watched) {
    if (watch.ended) continue;
    if (!watch.is_node() && map.FindType(watch.target.type) == nullptr)
      unhosted_.insert(watch.target.type);
    const auto [shard, since] = PlaceOf(watch, map);
    const Subject subject{watch.is_node(), shard, since};
    subject.HasEnded(map) ? void(ended = true) : void(subjects_.insert(subject));
  }
  return ended;
}

void ShardWatches::OnMap() {
  const ClusterState& map = shard_.worker.map();
  const auto has_ended = [&map](const Subject& one) { return one.HasEnded(map); };
  const auto is_hosted = [&map](uint64_t type) { return map.FindType(type) != nullptr; };
  if (std::erase_if(subjects_, has_ended) + std::erase_if(unhosted_, is_hosted) > 0) {
    must_search_ = true;
    for (ActiveWatches& active : *active_) {
      if (!Note(active.lists)) continue;
      active.compared = false;
      shard_.Nudge(active.actor);
    }
  }
  Search();
}

void ShardWatches::Search() {
  if (searching_ || !std::exchange(must_search_, false)) return;
  searching_ = true;
  if (shard_.commits.store().partial()) {
    next_page_ = ListedRows().first;
    return ReadPage();
  }
  std::vector<ActorId> actors;
  shard_.commits.store().ForEachWithoutRows([&](const ActorId& actor, const StoredActor& stored) {
    if (BooksSummary::Of(stored.books).agenda.tables & SetOf(table_)) actors.push_back(actor);
  });
  std::ranges::sort(actors);
  Look(actors);
}

void ShardWatches::ReadPage() {
  const ActorId from = *std::exchange(next_page_, std::nullopt);
  auto read_rows = [this, alive = weak_from_this(), from](const ActorId& read) {
    if (alive.expired()) return;
    const ActorId end = std::min(read, ListedRows().end);
    if (end != ListedRows().end) next_page_ = end;
    std::vector<ActorId> actors;
    DiskRead rows;
    shard_.commits.store().Scan({from, end}, [&](const ActorId& listed, const StoredActor&) {
      rows.ranges.push_back(
          IdRange::Only(RowOfWatches(actors.emplace_back(OwnerOf(listed)), table_)));
      return true;
    });
    shard_.cold.Read(std::move(rows), [this, alive, actors](const ActorId&) {
      if (!alive.expired()) Look(actors);
    });
  };
  shard_.cold.Read({{{from, ListedRows().end}}, kSearchedBytesAtOnce}, kj::mv(read_rows));
}

// The store has their rows. One that is malformed is reported when its actor is activated.
void ShardWatches::Look(const std::vector<ActorId>& actors) {
  for (const ActorId& actor : actors) {
    WatchSnapshot lists;
    if (const StoredActor* row = shard_.commits.store().Find(RowOfWatches(actor, table_)))
      (void)kj::runCatchingExceptions([&] { lists = decode_(*row->state); });
    if (Note(lists)) found_.push_back(actor);
  }
  NudgeFound();
}

void ShardWatches::NudgeFound() {
  for (size_t left = found_.empty() ? 0 : shard_.AllowWakes(); left > 0 && !found_.empty();
       --left) {
    shard_.Nudge(found_.front());
    found_.pop_front();
  }
  searching_ = !found_.empty() || next_page_;
  if (!searching_) return Search();
  pauses_.add(shard_.host.timer().afterDelay(kSearchPause).then([this] {
    found_.empty() ? ReadPage() : NudgeFound();
  }));
}

}  // namespace troupe
