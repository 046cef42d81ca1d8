// The tables in which the tasks of a MapReduce job collect, fold and sort their pairs (pairs.h).
//
// Programs do not use these classes. This header is among the public ones only because the
// templates of map_reduce_job.h need it. Keys and values are bytes here. The classes do no I/O, and
// are not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/compute/pairs.h"

namespace troupe::internal {

// How a task divides MapReduceOptions::task_bytes_max, in eighths:
//
//   map      input 1, folded keys 2, pairs 1, the same sorted 1, the node's copy of those 1
//   reduce   input 2, the values of one key 4, pairs 1, the node's copy of those 1
struct TaskMemory {
  uint64_t bytes_max;

  uint64_t Eighths(int count) const { return bytes_max / 8 * count; }
  // Throws FAILED if `what`, which cannot be divided, takes more than its share.
  void Check(const char* what, uint64_t bytes, int eighths) const;
};

inline constexpr size_t kPrefixBytes = 7;
// Packs the start of a key into a number that sorts as the key does. The upper 7 bytes are the
// key's first kPrefixBytes, padded with zeros. The lowest byte is the key's length, capped at
// kPrefixBytes + 1.
uint64_t PrefixOf(std::string_view key);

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
  bool exact() const { return size <= kExactBytes; }
  void AppendKeyTo(std::string& bytes) const;  // Only if exact().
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
  KeyTable();

  // Returns the number of the key. Adds the key if it is new.
  // `key` is not needed if the digest is exact.
  size_t NumberOf(const KeyDigest& digest, std::string_view key) {
    for (size_t at = digest.Hash() & mask_;; at = (at + 1) & mask_) {
      const Slot& slot = slots_[at];
      if (((slot.first ^ digest.first) | (slot.last ^ digest.last) | (slot.size ^ digest.size)) ==
              0 &&
          (digest.exact() || key == this->key(slot.number))) [[likely]] {
        return slot.number;
      }
      if (slot.number == kFree) return Insert(at, digest, key);
    }
  }
  // Unless it is inlined, GCC takes this for a function without effect, and drops the call.
  [[gnu::always_inline]] void Prefetch(const KeyDigest& digest) const {
    __builtin_prefetch(&slots_[digest.Hash() & mask_]);
  }
  size_t size() const { return starts_.size() - 1; }
  uint64_t bytes() const;  // Its memory.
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
  size_t Insert(size_t at, const KeyDigest& digest, std::string_view key);
  void Grow();

  std::vector<Slot> slots_;
  size_t mask_;
  std::string keys_;
  // Where each key begins in `keys_`, and where the last ends.
  std::vector<uint32_t> starts_ = {0};
};

// Collects the pairs that a task makes, in one or more parts, and hands them on in batches.
class PartWriter {
 public:
  using Sink = std::function<void(std::vector<std::string> parts)>;
  // Without `bounds`, a hash of the key chooses the part. With `bounds`, which must be sorted, a
  // key goes to part n, where n is the number of bounds that are less than or equal to the key.
  PartWriter(size_t parts, std::optional<std::vector<std::string>> bounds, TaskMemory memory,
             Sink sink);

  size_t PartOf(std::string_view key) const;
  // Throws FAILED if there is no such part, or if the pair is too large.
  void Add(size_t part, std::string_view key, std::string_view value);
  void Flush();  // Ends the batch. Call it after the last Add().

  size_t parts() const { return parts_.size(); }
  uint64_t pairs() const { return pairs_; }
  TaskMemory memory() const { return memory_; }

 private:
  std::vector<std::string> parts_;
  std::optional<std::vector<std::string>> bounds_;
  std::vector<uint64_t> bound_prefixes_;
  uint64_t pairs_ = 0;
  uint64_t bytes_ = 0;  // Of this batch.
  const TaskMemory memory_;
  const Sink sink_;
};

// Sorts pairs by key, without moving their bytes. Pairs with equal keys keep their order.
class SortedPairs {
 public:
  explicit SortedPairs(std::string pairs);

  size_t size() const { return entries_.size(); }
  RawPair operator[](size_t index) const;
  void CopyTo(std::byte* out) const;  // Writes as many bytes as the constructor got.

 private:
  struct Entry {
    uint64_t prefix;  // Some bytes of the key.
    uint32_t offset;
    uint32_t size;
  };
  std::string_view BytesOf(size_t index) const;
  void Sort();
  void SortByPrefix(size_t begin, size_t end);

  const std::string pairs_;
  std::vector<Entry> entries_;
};

}  // namespace troupe::internal
