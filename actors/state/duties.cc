#include "troupe/actors/state/duties.h"

#include <utility>

namespace troupe {
namespace {

template <typename Part>
void MergePart(Part& part, const Part& older) {
  if (part == nullptr) part = older;
}

template <typename Part>
bool IsSame(const Part& a, const Part& b) {
  return a == b || (a != nullptr && b != nullptr && *a == *b);
}

// Returns `list`, or an empty list if `list` is null. In a change that is sent to the copies, null
// would mean "unchanged", while an empty list means "no entries are left".
template <typename List>
std::shared_ptr<const List> OrEmpty(std::shared_ptr<const List> list) {
  static const auto kEmpty = std::make_shared<const List>();
  return list != nullptr ? std::move(list) : kEmpty;
}

bool IsSameTurn(const SharedBegun& a, const SharedBegun& b) {
  if (a == nullptr || b == nullptr) return a == b;
  return a->kind == b->kind && a->reminded == b->reminded && a->header.actor == b->header.actor &&
         a->header.method_id == b->header.method_id;
}

}  // namespace

bool Duties::empty() const {
  return reminders == nullptr && outbox == nullptr && watches == nullptr && lock == nullptr &&
         begun == nullptr && facets == nullptr;
}

bool Duties::MustRun() const {
  const bool notices = watches != nullptr && watches->HasDue();
  return outbox != nullptr || lock != nullptr || begun != nullptr || notices;
}

void Duties::Merge(const Duties& older) {
  MergePart(reminders, older.reminders);
  MergePart(outbox, older.outbox);
  MergePart(watches, older.watches);
  MergePart(lock, older.lock);
  MergePart(begun, older.begun);
  MergePart(facets, older.facets);
}

size_t DutyChanges::bytes() const {
  size_t out = 0;
  if (outbox != nullptr) out += outbox->bytes();
  if (watches != nullptr) out += watches->bytes();
  if (lock != nullptr) out += lock->bytes();
  if (begun != nullptr) out += begun->bytes();
  if (facets != nullptr) out += BytesOf(*facets);
  if (reminders == nullptr) return out;
  for (const auto& reminder : *reminders) out += 64 + reminder.name.size();
  return out;
}

DutyChanges Difference(const Duties& before, const Duties& change) {
  DutyChanges out{change.reminders, nullptr,      change.watches,
                  change.lock,      change.begun, change.facets};
  if (change.outbox != nullptr) {
    out.outbox = std::make_shared<const OutboxChanges>(Difference(before.outbox, change.outbox));
  }
  return out;
}

void Apply(const DutyChanges& changes, Duties& to) {
  if (changes.reminders != nullptr) {
    to.reminders = changes.reminders->empty() ? nullptr : changes.reminders;
  }
  if (changes.watches != nullptr) {
    to.watches = changes.watches->empty() ? nullptr : changes.watches;
  }
  if (changes.facets != nullptr) to.facets = changes.facets->empty() ? nullptr : changes.facets;
  if (changes.outbox != nullptr) to.outbox = Apply(to.outbox, *changes.outbox);
  if (changes.lock != nullptr) to.lock = changes.lock->holds() ? changes.lock : nullptr;
  if (changes.begun != nullptr) {
    to.begun = changes.begun->kind != BegunTurn::Kind::kNone ? changes.begun : nullptr;
  }
}

void DutyTables::LoadDuties(const Duties& stored) {
  reminders = ReminderTable(stored.reminders);
  outbox = Outbox(stored.outbox);
  watches = WatchTable(stored.watches);
  lock = stored.lock;
  begun = stored.begun;
  facets = stored.facets;
}

DutySnapshot DutyTables::SnapshotOfDuties() const {
  return {reminders.snapshot(), outbox.snapshot(), watches.snapshot(), facets};
}

void DutyTables::RestoreDuties(const DutySnapshot& before) {
  reminders = ReminderTable(before.reminders);
  if (outbox.snapshot() != before.outbox) outbox = Outbox(before.outbox);
  watches = WatchTable(before.watches);
  facets = before.facets;
}

void DutyTables::EraseDuties() {
  reminders.Clear();
  facets = nullptr;
}

bool DutyTables::NoteChangedDuties(const DutySnapshot& before) {
  bool any = false;
  const auto note = [&any](bool& flag, bool differs) {
    flag |= differs;
    any |= differs;
  };
  note(unsent.reminders, reminders.snapshot() != before.reminders);
  note(unsent.outbox, outbox.snapshot() != before.outbox);
  note(unsent.watches, watches.snapshot() != before.watches);
  note(unsent.facets, facets != before.facets);
  return any;
}

Duties DutyTables::TakeUnsentDuties(const ReplicaMutations& mutations) {
  const Unsent what = std::exchange(unsent, {});
  Duties out;
  if (what.reminders) out.reminders = OrEmpty(reminders.snapshot());
  if (what.outbox && !mutations.told_outside_batch) out.outbox = OrEmpty(outbox.snapshot());
  if (what.watches && !mutations.watches_outside_batch) out.watches = OrEmpty(watches.snapshot());
  if (what.lock && !mutations.lock_outside_batch) out.lock = lock != nullptr ? lock : NoActorLock();
  if (what.begun) out.begun = begun != nullptr ? begun : NothingBegun();
  if (what.facets) out.facets = OrEmpty(facets);
  return out;
}

std::string DifferentPart(const Duties& a, const Duties& b) {
  if (!IsSame(a.reminders, b.reminders)) return "reminders";
  if (!IsSame(a.outbox, b.outbox)) return "outbox";
  if (!IsSame(a.lock, b.lock)) return "lock";
  if (!IsSame(a.watches, b.watches)) return "watches";
  if (!IsSame(a.facets, b.facets)) return "facets";
  return IsSameTurn(a.begun, b.begun) ? "" : "begun turn";
}

}  // namespace troupe
