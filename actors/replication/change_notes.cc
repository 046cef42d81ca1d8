#include "troupe/actors/replication/change_notes.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/state/replica_mutations.h"

namespace troupe {

void ChangeNotes::Add(ActorView entry, Version batch, EntryChange change) {
  if (const auto found = by_id_.find(entry); found != by_id_.end()) {
    notes_.splice(notes_.end(), notes_, found->second);
  } else {
    notes_.push_back({ActorId(entry)});
    by_id_.emplace(notes_.back().entry, std::prev(notes_.end()));
    key_bytes_ += entry.key.size();
  }
  Note& note = notes_.back();
  note.changed = batch;
  note.at = now_;
  note.is_erased = change == EntryChange::kErased;
  if (change != EntryChange::kAppended) note.replaced = batch;
}

void ChangeNotes::OnApplied(Version batch) {
  if (applied_.back().epoch != batch.epoch) applied_.emplace_back();
  applied_.back() = batch;
}

void ChangeNotes::Trim(absl::Time now, absl::Duration age) {
  if (std::exchange(now_, now) == absl::InfiniteFuture()) {
    for (Note& note : notes_) note.at = now;
  }
  for (; !notes_.empty() && notes_.front().at <= now - age; notes_.pop_front()) {
    since_ = notes_.front().changed;
    by_id_.erase(ActorView(notes_.front().entry));
    key_bytes_ -= notes_.front().entry.key.size();
  }
  std::erase_if(applied_, [this](Version last) { return last.epoch < since_.epoch; });
  if (by_id_.capacity() > 4 * by_id_.size() + 16) by_id_.rehash(0);
}

bool ChangeNotes::Reaches(Version batch) const {
  const auto has_it = [batch](Version last) { return last.epoch == batch.epoch && batch <= last; };
  return batch >= since_ && (std::ranges::any_of(applied_, has_it) || Mutated(kBatchOnlyCompared));
}

size_t ChangeNotes::bytes() const {
  constexpr size_t kLinkBytes = 2 * sizeof(void*);
  return key_bytes_ + notes_.size() * (sizeof(Note) + kLinkBytes) +
         by_id_.capacity() * sizeof(decltype(by_id_)::value_type);
}

}  // namespace troupe
