// TeamFence: the exchange by which the MPI libraries of an epoch find each other. One node of each
// machine gives the bytes of its ranks, and then gets those of all machines.
//
// Pure. A node is an index into TeamState::nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace troupe {

// The state of the team's actor may have 8 MiB. A rank gives about a kilobyte.
inline constexpr size_t kFenceBytesMax = 3 << 20;

struct TeamFence {
  // A node repeats its share until it has the result. Returns false if the bytes are too many.
  bool Add(uint32_t node, uint32_t number, const std::string& share, size_t machines) {
    if (number != done + 1) return true;
    shares[node] = share;
    size_t bytes = 0;
    for (const auto& [from, one] : shares) bytes += one.size();
    if (bytes > kFenceBytesMax) return false;
    if (shares.size() < machines) return true;
    ++done;
    result.clear();
    for (const auto& [from, one] : shares) {
      result += one;
      readers.insert(from);
    }
    shares.clear();
    return true;
  }
  // Each answer of the actor has the result, so that is dropped when all have it.
  void OnSeen(uint32_t node, uint32_t number) {
    if (number == done && readers.erase(node) > 0 && readers.empty()) result.clear();
  }

  uint32_t done = 0;                            // The fences so far. The first has the number 1.
  std::string result = "";                      // Of the last one.
  std::set<uint32_t> readers = {};              // The nodes that may still lack it.
  std::map<uint32_t, std::string> shares = {};  // Of the next one.
};

}  // namespace troupe
