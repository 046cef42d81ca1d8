#include "troupe/compute/pair_tables.h"

#include <algorithm>
#include <bit>
#include <numeric>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/varint.h"
#include "troupe/rpc/status.h"

namespace troupe::internal {
namespace {

constexpr size_t kKeySlotsAtFirst = 1024;
// After it has grown, the hash table has between half this many and this many slots per key. A
// fuller table would have more collisions.
constexpr size_t kSlotsPerKeyMax = 4;
constexpr size_t kBytesPerSortedPair = 34;  // Its two sizes, and what SortedPairs needs.
constexpr size_t kPairsPrefetched = 16;
constexpr size_t kPairsForBucketsMin = 2048;  // Fewer pairs sort faster by comparisons alone.

// Fetches memory that a scan will soon reach. The processor's own guesses end at each page.
void PrefetchBeyond(const char* at) {
  for (const uintptr_t ahead : {768, 832}) {
    __builtin_prefetch(reinterpret_cast<const char*>(reinterpret_cast<uintptr_t>(at) + ahead));
  }
}

}  // namespace

uint64_t PrefixOf(std::string_view key) {
  static_assert(std::endian::native == std::endian::little);
  uint64_t bytes = 0;
  if (key.size() > kPrefixBytes) {
    std::memcpy(&bytes, key.data(), sizeof(bytes));
    return (__builtin_bswap64(bytes) & ~uint64_t{255}) | (kPrefixBytes + 1);
  }
  for (size_t i = 0; i < key.size(); ++i) bytes |= uint64_t{uint8_t(key[i])} << (56 - 8 * i);
  return bytes | key.size();
}

void ThrowBadPairs() { Throw(Failed("these bytes are no pairs with the types of this job")); }

void AppendPair(std::string& bytes, std::string_view key, std::string_view value) {
  char sizes[2 * kVarintBytesMax];
  const char* end = PutVarints(sizes, key.size(), value.size());
  for (const char* at = sizes; at != end; ++at) bytes.push_back(*at);
  bytes.append(key).append(value);
}

void TaskMemory::Check(const char* what, uint64_t bytes, int eighths) const {
  if (bytes <= Eighths(eighths)) return;
  Throw(Failed(absl::StrCat("more than ", Eighths(eighths), " bytes for ", what,
                            ": raise task_bytes_max, which is ", bytes_max)));
}

uint64_t KeyDigest::HashOfLong(std::string_view key) {
  uint64_t hash = 0;
  for (size_t at = 0; at < key.size(); at += kExactBytes) {
    uint64_t words[2];
    std::memcpy(words, key.data() + std::min(at, key.size() - kExactBytes), kExactBytes);
    hash = Mix(words[0] ^ 0x9e3779b97f4a7c15, words[1] ^ hash ^ 0xc2b2ae3d27d4eb4f);
  }
  return hash;
}

void KeyDigest::AppendKeyTo(std::string& bytes) const {
  char key[kExactBytes] = {char(first >> 16), char(first >> 8), char(first)};
  if (size >= 4) {
    const auto write = [&key](size_t at, uint32_t word) { std::memcpy(key + at, &word, 4); };
    const size_t step = size / 8 * 4;
    write(0, first >> 32);
    write(step, first);
    write(size - 4, last >> 32);
    write(size - 4 - step, last);
  }
  bytes.append(key, size);
}

KeyTable::KeyTable() : slots_(kKeySlotsAtFirst), mask_(kKeySlotsAtFirst - 1) {}

uint64_t KeyTable::bytes() const { return keys_.size() + size() * kSlotsPerKeyMax * sizeof(Slot); }

size_t KeyTable::Insert(size_t at, const KeyDigest& digest, std::string_view key) {
  const size_t number = size();
  slots_[at] = {digest.first, digest.last, uint32_t(digest.size), uint32_t(number)};
  if (digest.exact()) {
    digest.AppendKeyTo(keys_);
  } else {
    keys_.append(key);
  }
  starts_.push_back(keys_.size());
  if (size() * kSlotsPerKeyMax > 2 * slots_.size()) Grow();
  return number;
}

// Frequent keys tend to come early. Grow() inserts the keys in their original order, so the
// frequent ones keep the best slots.
void KeyTable::Grow() {
  mask_ = 2 * slots_.size() - 1;
  slots_ = std::vector<Slot>();
  slots_.resize(mask_ + 1);
  for (uint32_t number = 0; number < size(); ++number) {
    if (number + kPairsPrefetched < size()) Prefetch(KeyDigest(key(number + kPairsPrefetched)));
    const KeyDigest digest(key(number));
    size_t at = digest.Hash() & mask_;
    while (slots_[at].number != kFree) at = (at + 1) & mask_;
    slots_[at] = {digest.first, digest.last, uint32_t(digest.size), number};
  }
}

PartWriter::PartWriter(size_t parts, std::optional<std::vector<std::string>> bounds,
                       TaskMemory memory, Sink sink)
    : parts_(parts), bounds_(std::move(bounds)), memory_(memory), sink_(std::move(sink)) {
  if (!bounds_) return;
  for (const std::string& bound : *bounds_) bound_prefixes_.push_back(PrefixOf(bound));
  bound_prefixes_.resize(std::bit_ceil(bounds_->size() + 1), UINT64_MAX);
}

size_t PartWriter::PartOf(std::string_view key) const {
  if (!bounds_) {
    // Mixed once more, so that the keys of one part still spread over all slots of a KeyTable.
    const uint64_t hash = KeyDigest::Mix(KeyDigest(key).Hash(), 0xd6e8feb86659fd93);
    return (hash >> 32) * parts_.size() >> 32;
  }
  const uint64_t prefix = PrefixOf(key);
  size_t below = 0;  // A binary search without branches, which random keys would mispredict.
  for (size_t step = bound_prefixes_.size() / 2; step > 0; step /= 2) {
    below += step * (bound_prefixes_[below + step - 1] < prefix);
  }
  if (bound_prefixes_[below] != prefix) return below;
  return std::upper_bound(bounds_->begin() + below, bounds_->end(), key) - bounds_->begin();
}

void PartWriter::Add(size_t part, std::string_view key, std::string_view value) {
  if (part >= parts_.size()) {
    Throw(Failed(
        absl::StrCat("PartOf() returned ", part, ", but the parts are 0 to ", parts_.size() - 1)));
  }
  const uint64_t bytes = key.size() + value.size() + kBytesPerSortedPair;
  if (bytes_ + bytes > memory_.Eighths(1)) {
    memory_.Check("one pair", bytes, 1);
    Flush();
  }
  ++pairs_;
  bytes_ += bytes;
  if (parts_[part].empty()) parts_[part].reserve(memory_.Eighths(1) / parts());
  PrefetchBeyond(key.data());  // Keys often point into the input.
  PrefetchBeyond(parts_[part].data() + parts_[part].size());
  AppendPair(parts_[part], key, value);
}

void PartWriter::Flush() {
  bytes_ = 0;
  sink_(std::exchange(parts_, std::vector<std::string>(parts())));
}

SortedPairs::SortedPairs(std::string pairs) : pairs_(std::move(pairs)) {
  for (std::string_view rest = pairs_; !rest.empty();) {
    PrefetchBeyond(rest.data());
    const size_t before = rest.size();
    const uint64_t prefix = PrefixOf(TakePair(rest).key);
    entries_.push_back({prefix, uint32_t(pairs_.size() - before), uint32_t(before - rest.size())});
  }
  Sort();
}

std::string_view SortedPairs::BytesOf(size_t index) const {
  // Prefetch a later pair: callers read the pairs in sorted order, which is scattered in memory.
  if (index + kPairsPrefetched < size()) {
    const Entry& soon = entries_[index + kPairsPrefetched];
    __builtin_prefetch(&pairs_[soon.offset]);
    __builtin_prefetch(&pairs_[soon.offset + soon.size - 1]);
  }
  return {&pairs_[entries_[index].offset], entries_[index].size};
}

RawPair SortedPairs::operator[](size_t index) const {
  std::string_view bytes = BytesOf(index);
  return TakePair(bytes);
}

void SortedPairs::CopyTo(std::byte* out) const {
  for (size_t i = 0; i < size(); ++i) {
    const std::string_view bytes = BytesOf(i);
    std::memcpy(std::exchange(out, out + bytes.size()), bytes.data(), bytes.size());
  }
}

// Sorts by the first bytes of the keys. Each range of keys that are equal so far is then sorted by
// the next bytes. So no comparison reads a key.
void SortedPairs::Sort() {
  struct Range {
    size_t begin, end, sorted_bytes;
  };
  for (std::vector<Range> open = {{0, size(), 0}}; !open.empty();) {
    const Range range = open.back();
    open.pop_back();
    for (size_t i = range.begin; range.sorted_bytes > 0 && i < range.end; ++i) {
      entries_[i].prefix = PrefixOf((*this)[i].key.substr(range.sorted_bytes));
    }
    SortByPrefix(range.begin, range.end);
    for (size_t begin = range.begin, end; begin < range.end; begin = end) {
      const uint64_t prefix = entries_[begin].prefix;
      for (end = begin + 1; end < range.end && entries_[end].prefix == prefix;) ++end;
      if (end - begin > 1 && (prefix & 255) > kPrefixBytes) {
        open.push_back({begin, end, range.sorted_bytes + kPrefixBytes});
      }
    }
  }
}

// Deals many entries into buckets of equal width first, and then sorts each bucket.
void SortedPairs::SortByPrefix(size_t begin, size_t end) {
  const auto before = [](const Entry& a, const Entry& b) {
    return a.prefix != b.prefix ? a.prefix < b.prefix : a.offset < b.offset;
  };
  const std::span<Entry> entries(entries_.data() + begin, end - begin);
  if (std::ranges::is_sorted(entries, before)) return;
  if (entries.size() < kPairsForBucketsMin)
    return std::sort(entries.begin(), entries.end(), before);

  const auto [low, high] = std::ranges::minmax(entries, {}, &Entry::prefix);
  const int bucket_bits = std::min<int>(std::bit_width(entries.size()) - 2, 16);
  const int shift =
      std::max<int>(std::bit_width(high.prefix - low.prefix), bucket_bits) - bucket_bits;
  const auto bucket = [shift, low = low.prefix](Entry entry) {
    return (entry.prefix - low) >> shift;
  };
  std::vector<uint32_t> next(bucket(high) + 1);
  for (const Entry& entry : entries) ++next[bucket(entry)];
  std::exclusive_scan(next.begin(), next.end(), next.begin(), 0u);
  for (const Entry& entry : std::vector(entries.begin(), entries.end())) {
    entries[next[bucket(entry)]++] = entry;
  }
  for (uint32_t from = 0; const uint32_t to : next) {
    const auto some = entries.subspan(from, to - from);
    if (!std::ranges::is_sorted(some, before)) std::sort(some.begin(), some.end(), before);
    from = to;
  }
}

}  // namespace troupe::internal
