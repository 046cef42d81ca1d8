// The tables in which the tasks of a MapReduce job collect, fold and sort their pairs (pairs.h).
//
// Programs do not use these classes. This header is among the public ones only because the
// templates of map_reduce_job.h need it. Keys and values are bytes here. The classes do no I/O, and
// are not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/compute/pairs.h"

namespace troupe::internal {

// Throws FAILED if a task would hold more bytes of pairs than MapReduceOptions::task_bytes_max.
void CheckTaskBytes(uint64_t bytes, uint64_t task_bytes_max);

// A key of any length, condensed to three numbers for fast comparison. For keys of up to
// kExactBytes, equal digests mean equal keys.
struct KeyDigest {
  static constexpr size_t kExactBytes = 16;

  KeyDigest() = default;
  explicit KeyDigest(std::string_view key) : size(key.size()) {
    const char* at = key.data();
    if (size > kExactBytes) [[unlikely]] {
      first = HashOfLong(key);
    } else if (size >= 4) {  // Four reads, which may overlap, cover all sizes without a branch.
      const size_t step = size / 8 * 4;
      first = Read32(at) << 32 | Read32(at + step);
      last = Read32(at + size - 4) << 32 | Read32(at + size - 4 - step);
    } else if (size > 0) {
      first = uint8_t(at[0]) << 16 | uint8_t(at[size / 2]) << 8 | uint8_t(at[size - 1]);
    }
  }
  // The hash must be equal in all processes, because it decides which part gets the key.
  uint64_t Hash() const {
    return Mix(first ^ 0x9e3779b97f4a7c15, (last + size) ^ 0xc2b2ae3d27d4eb4f);
  }
  static uint64_t Mix(uint64_t a, uint64_t b) {
    const __uint128_t product = __uint128_t{a} * b;
    return uint64_t(product >> 64) ^ uint64_t(product);
  }
  static uint64_t HashOfLong(std::string_view key);
  static uint64_t Read32(const char* at) {
    uint32_t number;
    std::memcpy(&number, at, sizeof(number));
    return number;
  }

  uint64_t first = 0;
  uint64_t last = 0;
  uint64_t size = 0;
};

// Numbers the keys from 0 up, in the order in which it first sees them. Allocates only to grow.
class KeyTable {
 public:
  // `bytes_max` limits the memory. Each key is charged with its own bytes, its share of the hash
  // table, and `value_bytes`.
  KeyTable(size_t value_bytes, uint64_t bytes_max);

  // Returns the number of the key. Adds the key if it is new.
  size_t NumberOf(std::string_view key) {
    const KeyDigest digest(key);
    for (size_t at = digest.Hash() & mask_;; at = (at + 1) & mask_) {
      const Slot& slot = slots_[at];
      if (((slot.first ^ digest.first) | (slot.last ^ digest.last) | (slot.size ^ digest.size)) ==
              0 &&
          (key.size() <= KeyDigest::kExactBytes || key == this->key(slot.number))) [[likely]] {
        return slot.number;
      }
      if (slot.number == kFree) return Insert(at, key);
    }
  }
  size_t size() const { return starts_.size() - 1; }
  std::string_view key(size_t number) const {
    return {keys_.data() + starts_[number], starts_[number + 1] - starts_[number]};
  }

 private:
  static constexpr uint32_t kFree = UINT32_MAX;
  struct Slot {
    uint64_t first = 0;
    uint64_t last = 0;
    uint32_t size = kFree;
    uint32_t number = kFree;
  };
  size_t Insert(size_t at, std::string_view key);
  void Grow();

  const size_t value_bytes_;
  const uint64_t bytes_max_;
  std::vector<Slot> slots_;
  size_t mask_;
  std::string keys_;
  std::vector<uint32_t> starts_ = {
      0};  // Where each key begins in `keys_`, and where the last ends.
};

// Collects the pairs that a task makes, in one or more parts.
class PartWriter {
 public:
  // Without `bounds`, a hash of the key chooses the part. With `bounds`, which must be sorted, a
  // key goes to part n, where n is the number of bounds that are less than or equal to the key.
  PartWriter(size_t parts, std::optional<std::vector<std::string>> bounds, uint64_t bytes_max);

  void Reserve(uint64_t bytes);  // Prepares for this many bytes in all parts together.
  size_t PartOf(std::string_view key) const;
  // Throws FAILED if there is no such part, or if the pairs take more than `bytes_max`.
  void Add(size_t part, std::string_view key, std::string_view value);

  std::vector<std::string>& parts() { return parts_; }
  uint64_t pairs() const { return pairs_; }
  uint64_t bytes_max() const { return bytes_max_; }

 private:
  std::vector<std::string> parts_;
  std::optional<std::vector<std::string>> bounds_;
  std::vector<uint64_t> bound_prefixes_;
  uint64_t pairs_ = 0;
  uint64_t bytes_ = 0;
  const uint64_t bytes_max_;
};

// Sorts pairs by key, without moving their bytes. Pairs with equal keys keep their order.
class SortedPairs {
 public:
  // `bytes_max` limits the memory. Each pair is charged with its own bytes plus 32.
  explicit SortedPairs(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  void Add(SharedBytes pairs);
  void Sort();  // Call it once, after the last Add() and before the functions below.

  size_t size() const { return entries_.size(); }
  uint64_t bytes() const { return bytes_; }
  RawPair operator[](size_t index) const {
    // Prefetch a later pair: callers read the pairs in sorted order, which is scattered in memory.
    if (index + kLookAhead < size()) {
      const char* soon = Rest(entries_[index + kLookAhead]).data();
      __builtin_prefetch(soon);
      __builtin_prefetch(soon + 64);
    }
    std::string_view rest = Rest(entries_[index]);
    return TakePair(rest);
  }
  // Returns the index of the next pair with another key, or size().
  size_t EndOfKey(size_t index) const {
    do ++index;
    while (index < size() && entries_[index].prefix == kSameKey);
    return index;
  }

 private:
  static constexpr size_t kLookAhead = 16;
  static constexpr uint64_t kSameKey = UINT64_MAX;  // No key has this prefix.
  struct Entry {
    uint64_t prefix;  // Some bytes of the key. After Sort(): kSameKey if the key is a repetition.
    uint64_t place;   // The index in `pieces_` in the upper half, and the offset in the lower half.
  };
  std::string_view Rest(const Entry& entry) const {
    std::string_view text = pieces_[entry.place >> 32].text();
    text.remove_prefix(uint32_t(entry.place));
    return text;
  }
  void SortByPrefix(size_t begin, size_t end);

  const uint64_t bytes_max_;
  uint64_t bytes_ = 0;
  std::vector<SharedBytes> pieces_;
  std::vector<Entry> entries_;
};

}  // namespace troupe::internal
