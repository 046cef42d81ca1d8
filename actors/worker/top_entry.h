// TopEntry: one of the busiest or largest actors, or of the slowest methods, for `troupe top`.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

namespace troupe {

struct TopEntry {
  // A kFigure is in no ranking. It is a number that a module reports, such as "public_sockets".
  enum class Kind : uint8_t { kBusiest, kLargest, kSlowest, kFigure } kind;
  std::string name;
  uint64_t value = 0;  // Turns per second, bytes, or milliseconds of the longest call.
};

inline constexpr ptrdiff_t kTopEntriesShown = 5;

// Adds `more` to `top`, and keeps the highest values of each kind, in falling order.
inline void AddToTop(const std::vector<TopEntry>& more, std::vector<TopEntry>& top) {
  std::vector<TopEntry> all = std::move(top);
  all.insert(all.end(), more.begin(), more.end());
  std::ranges::sort(all, [](const TopEntry& a, const TopEntry& b) {
    return std::tie(a.kind, b.value, a.name) < std::tie(b.kind, a.value, b.name);
  });
  top.clear();
  for (TopEntry& entry : all) {
    const auto of_kind = std::ranges::find(top, entry.kind, &TopEntry::kind);
    if (top.end() - of_kind < kTopEntriesShown &&
        std::ranges::find(of_kind, top.end(), entry.name, &TopEntry::name) == top.end())
      top.push_back(std::move(entry));
  }
}

}  // namespace troupe
