#include "troupe/actors/activation/failing_work.h"

namespace troupe {

void FailingWork::Note(absl::Time now, const ActorId& actor, ActorAccess::Failing work) {
  constexpr size_t kFailingErrorBytesMax = 300;  // All actors of a shard may have a note.
  auto key = std::make_pair(actor, work.name);
  if (work.until <= now) {
    notes_.erase(key);
    return;
  }
  work.error = work.error.substr(0, kFailingErrorBytesMax);
  notes_.insert_or_assign(std::move(key), std::move(work));
  if (notes_.size() < tidy_at_size_) return;
  std::erase_if(notes_, [now](const auto& note) { return note.second.until <= now; });
  tidy_at_size_ = 2 * notes_.size();
}

void FailingWork::ForgetAllOf(const ActorId& actor) {
  auto note = notes_.lower_bound({actor, ""});
  while (note != notes_.end() && note->first.first == actor) note = notes_.erase(note);
}

void FailingWork::ForEach(
    absl::Time now,
    absl::FunctionRef<void(const ActorId&, const ActorAccess::Failing&)> visit) const {
  for (const auto& [key, work] : notes_) {
    if (work.until > now) visit(key.first, work);
  }
}

}  // namespace troupe
