#include "troupe/actors/state/actor_rows.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

static_assert(IsColdRow(kColdRow));
bool IsRowNumber(uint64_t number) { return (number & ~kColdRow) <= kRowNumberMax; }

}  // namespace

Row ActorRows::Saved(uint64_t id) const {
  if (const auto known = known_.find(id); known != known_.end()) return known->second.row;
  // Without a head row, the store has at most the remains of a restore that was given up.
  const TableSet table = SetOf(TableOfRow(id));
  return table != 0 && (tables_ & table) == 0 ? nullptr : stored_(id);
}

Row ActorRows::Read(uint64_t id, Rows::IsSound is_sound) {
  if (const auto it = unsaved_.list().find(id); it != unsaved_.list().end()) return it->second;
  if (const auto it = known_.find(id); it != known_.end() && it->second.checked) {
    return it->second.row;
  }
  Row row = Saved(id);
  if (row == nullptr || (is_sound != nullptr && !is_sound(row))) return nullptr;
  Know(id, {row});
  return row;
}

void ActorRows::Know(uint64_t id, Known known) {
  Known& before = known_[id];
  if (IsColdRow(id))
    cold_bytes_ += std::max(SizeOfRow(known.row), SizeOfRow(before.row)) - SizeOfRow(before.row);
  before = std::move(known);
}

bool ActorRows::IsOnDiskOnly(uint64_t id) const {
  return IsColdRow(id) && partial_() && !known_.contains(id) && !unsaved_.list().contains(id) &&
         stored_(id) == nullptr;
}

Row ActorRows::Keep(uint64_t id) {
  if (!known_.contains(id)) Know(id, {stored_(id), false});
  return known_[id].row;
}

// A row that only known_ holds is on the disk, because the store or saved_ holds each row that the
// disk lacks. The old value of an unsaved row stays, because a savepoint may need it.
bool ActorRows::ForgetCold(size_t bytes_max) {
  constexpr size_t kBytesPerLook = 64;  // So that the search takes a constant time for each row.
  if (cold_bytes_ <= std::max(bytes_max, kBytesPerLook * known_.size())) return false;
  cold_bytes_ = 0;
  absl::erase_if(known_, [this](const auto& entry) {
    const auto& [id, known] = entry;
    if (!IsColdRow(id) || unsaved_.list().contains(id)) return false;
    const auto holders = known.row.use_count();
    if (holders == 1 || (holders == 2 && stored_(id) == known.row)) return true;
    if (saved_.list().contains(id)) cold_bytes_ += SizeOfRow(known.row);
    return false;
  });
  return true;
}

void ActorRows::Set(uint64_t id, Row row, Trust trust) {
  // Skip the write if it changes nothing, as far as that is known without the store.
  const auto unsaved = unsaved_.list().find(id);
  const auto known = known_.find(id);
  const Row* present = unsaved != unsaved_.list().end() ? &unsaved->second
                       : known != known_.end()          ? &known->second.row
                                                        : nullptr;
  if (present == nullptr ? row == nullptr && Saved(id) == nullptr && !IsOnDiskOnly(id)
                         : *present == row || (*present && row && **present == *row)) {
    return;
  }
  unsaved_.Set(id, std::move(row));
  if (trust == Trust::kUnchecked) unchecked_.push_back(id);
  ++writes_;
}

void ActorRows::DeleteUnread(uint64_t id) {
  unsaved_.Set(id, nullptr);
  ++writes_;
}

Rows::Room ActorRows::CheckRoom() const {
  if (unsaved_.bytes() >= kTurnRowBytesMax) return Rows::Room::kTurnIsFull;
  return saved_.bytes() < kWaitingRowBytesMax ? Rows::Room::kEnough : Rows::Room::kTooManyWait;
}

int64_t ActorRows::UnsavedGrowth() const {
  size_t before = 0;
  for (const auto& [id, row] : unsaved_.list()) before += SizeOfRow(Saved(id));
  return static_cast<int64_t>(unsaved_.bytes()) - static_cast<int64_t>(before);
}

int64_t ActorRows::WeightOf(uint64_t id, const Row& row) {
  constexpr int64_t kEntryBytes = 300;  // For its entries in the store and in known_.
  const bool counts = row != nullptr && SetOf(TableOfRow(id)) > SetOf(kSavepointTable);
  return counts ? std::ssize(*row) + kEntryBytes : 0;
}

int64_t ActorRows::UnsavedWeight() const {
  int64_t weight = 0;
  for (const auto& [id, row] : unsaved_.list())
    weight += WeightOf(id, row) - WeightOf(id, Saved(id));
  return weight;
}

size_t ActorRows::UnsavedNewColdRows() const {
  return static_cast<size_t>(std::ranges::count_if(unsaved_.list(), [this](const auto& change) {
    return IsColdRow(change.first) && change.second != nullptr && Saved(change.first) == nullptr;
  }));
}

void ActorRows::Save() {
  news_ |= !unsaved_.empty();
  saved_weight_ += UnsavedWeight();
  for (const auto& [id, row] : unsaved_.list()) {
    saved_.Set(id, row);
    Know(id, {row});
    if (id != IdOfRow(TableOfRow(id), kHeadRow)) continue;
    const TableSet table = SetOf(TableOfRow(id));
    tables_ = row == nullptr ? tables_ & ~table : tables_ | table;
  }
  for (const uint64_t id : std::exchange(unchecked_, {})) known_[id].checked = false;
  unsaved_ = {};
  if (known_.size() >= forget_at_) ForgetDeleted();
}

// Forgets the deleted rows that the store no longer has. Until then, known_ must hide them.
void ActorRows::ForgetDeleted() {
  absl::erase_if(known_, [this](const auto& entry) {
    const auto& [id, known] = entry;
    return known.row == nullptr && !saved_.list().contains(id) && stored_(id) == nullptr;
  });
  forget_at_ = 2 * known_.size() + 64;
}

void ActorRows::Undo() {
  if (!unsaved_.empty()) ++writes_;
  unsaved_ = {};
  unchecked_.clear();
}

// ---- Rows

Row Rows::Read(uint64_t number) const {
  return !IsRowNumber(number) ? nullptr : all_->Read(IdOfRow(table_, number), is_sound_);
}

bool Rows::IsDamaged(uint64_t number) const {
  if (!IsRowNumber(number)) return true;
  const uint64_t id = IdOfRow(table_, number);
  return Read(number) == nullptr && !all_->unsaved().list().contains(id) &&
         all_->Saved(id) != nullptr;
}

bool Rows::IsOnDiskOnly(uint64_t number) const {
  return IsRowNumber(number) && all_->IsOnDiskOnly(IdOfRow(table_, number));
}

void Rows::Write(uint64_t number, std::string bytes) {
  if (!IsRowNumber(number) || bytes.size() > kStateBytesMax ||
      all_->unsaved().bytes() > kWaitingRowBytesMax) {
    Throw(Failed(absl::StrCat("row ", number, " of table ", table_, " with ", bytes.size(),
                              " bytes cannot be written: expected a number below 2^56, at most ",
                              kStateBytesMax,
                              " bytes, and a turn that stops when CheckRoom() says so")));
  }
  all_->Set(IdOfRow(table_, number), std::make_shared<const std::string>(std::move(bytes)));
}

void Rows::Delete(uint64_t number) {
  if (IsRowNumber(number)) all_->Set(IdOfRow(table_, number), nullptr);
}

Rows::Room Rows::CheckRoom() const { return all_->CheckRoom(); }
uint64_t Rows::writes() const { return all_->writes(); }

}  // namespace troupe
