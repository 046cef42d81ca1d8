// FreeRanges: allocates byte ranges within a file of unlimited size. It tracks the unused ranges,
// and takes each new range from the smallest unused one that is large enough.
//
// Does no I/O. Not thread-safe. Each function takes logarithmic time.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>

namespace troupe {

class FreeRanges {
 public:
  FreeRanges() { Insert(0, uint64_t{1} << 62); }

  // Returns the offset of `size` unused bytes, which then count as used.
  uint64_t Take(uint64_t size) {
    const auto [room, offset] = *by_size_.lower_bound({size, 0});
    Remove(by_offset_.find(offset));
    if (room > size) Insert(offset + size, room - size);
    return offset;
  }
  void Give(uint64_t offset, uint64_t size) {
    if (const auto next = by_offset_.find(offset + size); next != by_offset_.end()) {
      size += next->second;
      Remove(next);
    }
    if (auto before = by_offset_.lower_bound(offset); before != by_offset_.begin()) {
      if (--before; before->first + before->second == offset) {
        offset = before->first;
        size += before->second;
        Remove(before);
      }
    }
    Insert(offset, size);
  }

 private:
  void Insert(uint64_t offset, uint64_t size) {
    by_offset_[offset] = size;
    by_size_.insert({size, offset});
  }
  void Remove(std::map<uint64_t, uint64_t>::iterator range) {
    by_size_.erase({range->second, range->first});
    by_offset_.erase(range);
  }

  std::map<uint64_t, uint64_t> by_offset_;
  std::set<std::pair<uint64_t, uint64_t>> by_size_;
};

}  // namespace troupe
