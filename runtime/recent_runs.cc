#include "troupe/runtime/recent_runs.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "troupe/runtime/user_code.h"

namespace troupe {

struct RecentRuns::Trials {
  struct Entry {
    UserCode code;     // Empty if the entry is free.
    uint64_t end = 0;  // RecentRuns::end_ when the code has run last.
  };

  Entry* Find(const UserCode& code) {
    const auto found = std::ranges::find_if(entries, [&code](const Entry& entry) {
      return entry.code && entry.code.fingerprint() == code.fingerprint() &&
             std::string_view(entry.code.occasion().place) == code.occasion().place;
    });
    return found == entries.end() ? nullptr : &*found;
  }

  // Only one trial begins at a time. But a method that waits may go on after later trials have
  // begun, so several are kept.
  std::array<Entry, 16> entries;
};

RecentRuns::RecentRuns() = default;
RecentRuns::~RecentRuns() = default;

void RecentRuns::Age(absl::Time now) {
  if (now < aged_at_ + kKeptFor / 2) return;
  aged_at_ = now;
  begin_ = std::exchange(end_when_aged_, end_);
  newest_ = 0;  // If the newest run goes on, it needs a younger entry.
}

std::optional<uint32_t> RecentRuns::Get(uint64_t back) const {
  if (back >= std::min(end_ - begin_, kRingSize)) return std::nullopt;
  return ring_[(end_ - 1 - back) % kRingSize];
}

void RecentRuns::BeginTrial(const UserCode& code) {
  if (trials_ == nullptr) trials_ = std::make_unique<Trials>();
  Trials::Entry* entry = trials_->Find(code);
  if (entry == nullptr)
    entry = &*std::ranges::min_element(trials_->entries, {}, &Trials::Entry::end);
  entry->code = code;
  Add(code.fingerprint(), code);
}

void RecentRuns::EndTrial(const UserCode& code) {
  if (Trials::Entry* entry = trials_ == nullptr ? nullptr : trials_->Find(code)) *entry = {};
}

void RecentRuns::EndAllTrials() { trials_ = nullptr; }

bool RecentRuns::IsOnTrial(const UserCode& code) const {
  return trials_ != nullptr && trials_->Find(code) != nullptr;
}

const UserCode* RecentRuns::LastOnTrial() const {
  if (trials_ == nullptr) return nullptr;
  const Trials::Entry& last = *std::ranges::max_element(trials_->entries, {}, &Trials::Entry::end);
  return last.end > begin_ ? &last.code : nullptr;
}

void RecentRuns::NoteIfOnTrial(const UserCode& code) {
  if (Trials::Entry* entry = trials_->Find(code)) entry->end = end_;
}

}  // namespace troupe
