#include "troupe/actors/replication/shard_index.h"

#include <algorithm>

#include "troupe/actors/registry.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {
namespace {

ActorId RowOfSummary() { return RowId{{0, ""}, 2}.Encode(); }

struct FlatWake {
  int64_t at_nanos = 0;
  int64_t reckoned_nanos = 0;
};

template <typename Value>
ActorChange ChangeTo(const Value& value) {
  auto bytes = std::make_shared<std::string>();
  AppendFlat(value, *bytes);
  return {.state = std::move(bytes)};
}

template <typename Value>
Value ValueOf(const StoredActor* row) {
  Value value;
  if (std::string_view in = row == nullptr ? std::string_view() : *row->state; !TakeFlat(in, value))
    return {};
  return value;
}

}  // namespace

ShardSummary ShardSummary::Of(const ActorStore& store) {
  return ValueOf<ShardSummary>(store.Find(RowOfSummary()));
}

size_t CountActors(const ActorStore& store) {
  return store.partial() ? ShardSummary::Of(store).actors : store.size_without_rows();
}

ShardIndex::ShardIndex(const Registry& registry) {
  for (const auto& module : registry.modules()) {
    if (module->lists_actors()) listed_ |= SetOf(module->table());
  }
}

ActorId ShardIndex::RowOf(const ActorId& actor, absl::Time wake) {
  const auto at_ms = std::max<int64_t>(absl::ToUnixMillis(wake), WakeRowId::kFirstTime);
  return WakeRowId{static_cast<uint64_t>(at_ms), actor}.Encode();
}

WakeTime ShardIndex::WakeOf(const StoredActor& row) {
  const auto wake = ValueOf<FlatWake>(&row);
  return {absl::FromUnixNanos(wake.at_nanos), absl::FromUnixNanos(wake.reckoned_nanos)};
}

ShardIndex::IndexRows ShardIndex::RowsOf(const ActorId& actor, const BooksSummary& books) const {
  IndexRows out;
  const auto& [tables, wake, labels] = books.agenda;
  if (books.MustRun()) out.push_back(WakeRowId{WakeRowId::kAtStart, actor}.Encode());
  if ((tables & listed_) != 0) out.push_back(WakeRowId{WakeRowId::kListed, actor}.Encode());
  if (!wake.never() && !wake.at_once()) out.push_back(RowOf(actor, wake.at));
  return out;
}

std::vector<IdRange> ShardIndex::RangesOf(const ActorId& actor, std::string_view bytes) const {
  const BooksSummary books = BooksSummary::Of(bytes);
  std::vector<IdRange> out;
  if (books.agenda.tables != 0) out.push_back(IdRange::RowsBeforeCold(actor));
  if (books.agenda.tables & SetOf(kSavepointTable)) out.push_back(IdRange::RowsAfterCold(actor));
  for (const ActorId& row : RowsOf(actor, books)) out.push_back(IdRange::Only(row));
  return out;
}

void ShardIndex::Add(const ActorStore& store, absl::FunctionRef<void(ActorSource::Take)> source,
                     ActorSource::Take take) const {
  int64_t new_actors = 0, reckoned_ms = 0;
  source([&](const ActorId& actor, ActorChange&& change) {
    if (actor.type == kRowType) return take(actor, std::move(change));
    const StoredActor* stored = store.Find(actor);
    new_actors += !change.removed - (stored != nullptr);
    const BooksSummary was = stored == nullptr ? BooksSummary() : BooksSummary::Of(stored->books);
    const BooksSummary is = change.removed ? BooksSummary() : BooksSummary::Of(change.books);
    take(actor, std::move(change));
    if (was.agenda == is.agenda && was.MustRun() == is.MustRun()) return;
    const IndexRows old_rows = RowsOf(actor, was), new_rows = RowsOf(actor, is);
    for (const ActorId& row : old_rows) {
      if (std::ranges::count(new_rows, row) == 0) take(row, {.removed = true});
    }
    const WakeTime& wake = is.agenda.wake;
    reckoned_ms = std::max(reckoned_ms, absl::ToUnixMillis(wake.reckoned));
    for (const ActorId& row : new_rows) {
      if (std::ranges::count(old_rows, row) == 0 || was.agenda.wake != wake)
        take(row, ChangeTo(FlatWake{absl::ToUnixNanos(wake.at), absl::ToUnixNanos(wake.reckoned)}));
    }
  });
  if (new_actors == 0 && reckoned_ms == 0) return;
  const ShardSummary before = ShardSummary::Of(store);
  const ShardSummary summary{before.actors + new_actors, std::max(before.reckoned_ms, reckoned_ms)};
  if (summary != before) take(RowOfSummary(), ChangeTo(summary));
}

}  // namespace troupe
