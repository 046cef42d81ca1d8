#include "troupe/actors/replication/actor_store.h"

#include <algorithm>
#include <optional>

#include "troupe/actors/names/row_id.h"

namespace troupe {
namespace {

bool ById(const Report::Entry& a, const Report::Entry& b) { return a.actor < b.actor; }

}  // namespace

const StoredActor* ActorStore::Find(const ActorId& actor) const {
  const StoredActor* held = actors_.Use(actor);
  return held == nullptr || held->tombstone ? nullptr : held;
}

bool ActorStore::Has(const ActorId& actor) const {
  const auto* entry = actors_.Peek(actor);
  return entry != nullptr && !entry->tombstone();
}

bool ActorStore::HasMessages(const ActorId& actor) const {
  const auto* entry = actors_.Peek(actor);
  if (entry == nullptr || entry->packed || entry->tombstone()) return false;
  const Duties& duties = entry->whole->duties;
  return duties.outbox != nullptr || duties.wakes_at_once();
}

Version ActorStore::VersionOf(const ActorId& actor) const {
  const auto* entry = actors_.Peek(actor);
  return entry == nullptr ? Version() : entry->version();
}

ActorStore::Outcome ActorStore::Check(const ActorUpdate& update) const {
  const auto* entry = actors_.Peek(update.actor);
  const Version held = entry == nullptr ? Version() : entry->version();
  if (update.version <= held) return Outcome::kOlder;
  if (update.kind != ActorUpdate::Kind::kDelta) return Outcome::kApplied;
  const bool fits = update.base == held && entry != nullptr && !entry->tombstone();
  return fits ? Outcome::kApplied : Outcome::kWrongBase;
}

StoredActor& ActorStore::Slot(const ActorId& actor, Version version) {
  StoredActor* slot = actors_.Use(actor);
  if (slot == nullptr) {
    slot = &actors_.Add(actor);
    if (actor.type == kRowType) ++rows_;
  }
  slot->version = version;
  recent_[version].push_back(actor);
  return *slot;
}

ActorStore::Outcome ActorStore::Apply(const ActorUpdate& update) {
  static const auto kEmpty = std::make_shared<const std::string>();
  Outcome outcome = Check(update);
  if (outcome != Outcome::kApplied) return outcome;
  StoredActor& held = Slot(update.actor, update.version);
  held.tombstone = update.kind == ActorUpdate::Kind::kTombstone;
  if (update.kind != ActorUpdate::Kind::kDelta) {
    held.state = kEmpty;
    held.records = RecordTable();
    held.duties = Duties();
  }
  if (update.state != nullptr) held.state = update.state;
  troupe::Apply(update.duties, held.duties);
  held.records.Replay(update.records);
  held.turn = update.turn;
  held.oldest_repeatable = update.oldest_repeatable;
  held.resume = update.resume;
  held.called = update.called;
  return outcome;
}

SharedUpdate ActorStore::Image(const ActorId& actor, Version stamp) const {
  auto update = std::make_shared<ActorUpdate>();
  update->actor = actor;
  update->version = stamp;
  const auto* entry = actors_.Peek(actor);
  if (entry == nullptr || entry->tombstone()) {
    update->kind = ActorUpdate::Kind::kTombstone;
    return update;
  }
  // Unpacks only a temporary copy. A snapshot reads every actor, and unpacking them all in the
  // store would cost much memory.
  std::optional<StoredActor> unpacked;
  if (entry->packed) unpacked = actors_.Unpack(*entry->packed);
  const StoredActor* held = unpacked ? &*unpacked : entry->whole.get();
  update->kind = ActorUpdate::Kind::kImage;
  update->state = held->state;
  update->records = held->records.Whole();
  update->turn = held->turn;
  update->oldest_repeatable = held->oldest_repeatable;
  update->resume = held->resume;
  update->called = held->called;
  update->duties = Difference(Duties(), held->duties);
  return update;
}

std::vector<Report::Entry> ActorStore::ListAboveMark() const {
  std::vector<Report::Entry> out;
  for (const auto& [version, actors] : recent_) {
    for (const ActorId& actor : actors) {
      if (VersionOf(actor) == version) out.push_back({actor, version});
    }
  }
  std::sort(out.begin(), out.end(), ById);
  return out;
}

std::vector<Report::Entry> ActorStore::ListAll() const {
  std::vector<Report::Entry> out;
  out.reserve(size());
  for (const auto& [actor, entry] : actors_.entries()) out.push_back({actor, entry.version()});
  std::sort(out.begin(), out.end(), ById);
  return out;
}

void ActorStore::RaiseMark(Version mark) {
  // A mark names a batch that all copies have confirmed, or P3.27 would take whole disks for
  // faulty.
  if (mark <= mark_ || mark.seq == 0) return;
  mark_ = mark;
  auto end = recent_.upper_bound(mark);
  for (auto it = recent_.begin(); it != end; ++it) {
    for (const ActorId& actor : it->second) {
      const auto* entry = actors_.Peek(actor);
      if (entry == nullptr || !entry->tombstone() || entry->version() != it->first) continue;
      if (actor.type == kRowType) --rows_;
      actors_.Erase(actor);
    }
  }
  recent_.erase(recent_.begin(), end);
}

std::vector<std::pair<ActorId, Agenda>> ActorStore::ListAgendas() const {
  std::vector<std::pair<ActorId, Agenda>> out;
  for (const auto& [actor, entry] : actors_.entries()) {
    const auto& agenda = entry.whole ? entry.whole->duties.agenda : entry.packed->agenda();
    if (agenda != nullptr && !entry.tombstone()) out.emplace_back(actor, *agenda);
  }
  return out;
}

// HasUnfinished(), ListEmpty() and ListToResume() can safely skip packed actors
// (idle actors in a compact form): an actor that one of these functions looks for is never packed
// (see PackedActor::Pack()).
bool ActorStore::HasUnfinished() const {
  return std::ranges::any_of(actors_.entries(), [](const auto& entry) {
    if (entry.second.packed) return false;
    const Duties& duties = entry.second.whole->duties;
    return duties.outbox != nullptr || duties.has_savepoint();
  });
}

void ActorStore::Find(const ActorQuery& query, size_t& left, FoundActors& found) const {
  for (const auto& [actor, entry] : actors_.entries()) {
    if (left == 0 || found.actors.size() == ActorQuery::kFoundMax) {
      found.all = false;
      return;
    }
    --left;
    const auto text = query.texts.find(actor.type);
    const bool fits =
        text != query.texts.end() && actor.key.find(text->second) != std::string::npos;
    if (fits && !entry.tombstone()) found.actors.push_back(actor);
  }
}

std::vector<ActorId> ActorStore::ListEmpty() const {
  std::vector<ActorId> out;
  for (const auto& [actor, entry] : actors_.entries()) {
    if (entry.packed) continue;
    const auto& held = entry.whole;
    const bool empty = held->state->empty() && held->records.empty() && held->duties.empty() &&
                       !held->resume && !held->called;
    if (!empty || held->tombstone) continue;
    const auto row = RowId::Decode(actor);  // An actor's row may well be empty.
    if (!row || row->owner.type == 0) out.push_back(actor);
  }
  std::sort(out.begin(), out.end());
  return out;
}

std::vector<ActorId> ActorStore::ListToResume() const {
  std::vector<ActorId> out;
  for (const auto& [actor, entry] : actors_.entries()) {
    if (entry.packed) continue;
    const auto& held = entry.whole;
    const bool due = held->resume || held->duties.MustRun();
    if (due && !held->tombstone) out.push_back(actor);
  }
  std::sort(out.begin(), out.end());
  return out;
}

}  // namespace troupe
