#include "troupe/actors/state/finished_callers.h"

#include <algorithm>

namespace troupe {

std::vector<FinishedCallers::Entry> FinishedCallers::All() const {
  std::vector<Entry> out;
  out.reserve(entries_.size());
  for (const auto& [key, entry] : entries_) out.push_back(entry);
  std::ranges::sort(out, {}, &Entry::key);
  return out;
}

}  // namespace troupe
