#include "troupe/actors/state/duties.h"

namespace troupe {
namespace {

template <typename Part>
bool IsSame(const Part& a, const Part& b) {
  return a == b || (a != nullptr && b != nullptr && *a == *b);
}

bool IsSameTurn(const SharedBegun& a, const SharedBegun& b) {
  if (a == nullptr || b == nullptr) return a == b;
  return a->kind == b->kind && a->table == b->table && a->note == b->note &&
         a->header.actor == b->header.actor && a->header.method_id == b->header.method_id;
}

}  // namespace

void Duties::Merge(const Duties& older) {
  if (outbox == nullptr) outbox = older.outbox;
  if (begun == nullptr) begun = older.begun;
  if (agenda == nullptr) agenda = older.agenda;
}

size_t DutyChanges::bytes() const {
  return (outbox == nullptr ? 0 : outbox->bytes()) + (begun == nullptr ? 0 : begun->bytes()) +
         (agenda == nullptr ? 0 : sizeof(Agenda));
}

DutyChanges Difference(const Duties& before, const Duties& change) {
  DutyChanges out{nullptr, change.begun, change.agenda};
  if (change.outbox != nullptr) {
    out.outbox = std::make_shared<const OutboxChanges>(Difference(before.outbox, change.outbox));
  }
  return out;
}

void Apply(const DutyChanges& changes, Duties& to) {
  if (changes.outbox != nullptr) to.outbox = Apply(to.outbox, *changes.outbox);
  if (changes.begun != nullptr) {
    to.begun = changes.begun->kind != BegunTurn::Kind::kNone ? changes.begun : nullptr;
  }
  if (changes.agenda != nullptr) to.agenda = *changes.agenda == Agenda() ? nullptr : changes.agenda;
}

std::string DifferentPart(const Duties& a, const Duties& b) {
  if (!IsSame(a.outbox, b.outbox)) return "outbox";
  if (!IsSame(a.agenda, b.agenda)) return "agenda";
  return IsSameTurn(a.begun, b.begun) ? "" : "begun turn";
}

}  // namespace troupe
