#include "troupe/state_map/tree/map_page.h"

#include "troupe/actors/names/big_endian.h"
#include "troupe/runtime/invariant.h"
#include "troupe/state_map/untyped_state_map.h"

namespace troupe {
namespace {

constexpr size_t kPageHeaderBytes = 3;
constexpr size_t kPageSlotBytes = 6;

// Returns the offset in a page of the slot for entry `index`. The slot has two numbers: the size of
// the entry's key, and the offset at which its value ends.
constexpr size_t PageSlotOf(size_t index) { return kPageHeaderBytes + index * kPageSlotBytes; }

// Writes the slot `index` and the entry, which begins at the offset `at`. Returns where it ends.
size_t PutPageEntry(const MapPage::Entry& entry, size_t index, size_t at, std::string& page) {
  at += entry.key.copy(&page[at], entry.key.size());
  at += entry.value.copy(&page[at], entry.value.size());
  SetBigEndian(&page[PageSlotOf(index)], entry.key.size(), 2);
  SetBigEndian(&page[PageSlotOf(index) + 2], at, 4);
  return at;
}

// Returns the first index from `begin` to `end` for which `is_before` is false, or `end`.
template <typename Predicate>
size_t FirstIndexNotBefore(size_t begin, size_t end, Predicate is_before) {
  while (begin < end) {
    const size_t middle = begin + (end - begin) / 2;
    if (is_before(middle)) {
      begin = middle + 1;
    } else {
      end = middle;
    }
  }
  return begin;
}

}  // namespace

template <size_t kWidth>
inline size_t MapPage::NumberAt(size_t offset) const {
  return FromBigEndian({page_->data() + offset, kWidth});
}

inline size_t MapPage::BeginOf(size_t index) const {
  return index == 0 ? PageSlotOf(size()) : NumberAt<4>(PageSlotOf(index - 1) + 2);
}

size_t MapPage::Entry::bytes() const { return kPageSlotBytes + key.size() + value.size(); }

std::string MapPage::Encode(int level, std::span<const Entry> entries) {
  size_t bytes = kPageHeaderBytes;
  for (const Entry& entry : entries) bytes += entry.bytes();
  std::string out(bytes, '\0');
  out[0] = static_cast<char>(level);
  SetBigEndian(&out[1], entries.size(), 2);
  size_t end = PageSlotOf(entries.size());
  for (size_t i = 0; i < entries.size(); ++i) end = PutPageEntry(entries[i], i, end, out);
  return out;
}

std::string MapPage::Splice(size_t index, size_t removed, std::span<const Entry> added) const {
  const std::string& in = *page_;
  const size_t count = size() - removed + added.size();
  // The removed entries exist, and at least one entry is left. Otherwise, the new page would be
  // malformed, and only the next activation would notice.
  TROUPE_INVARIANT(index + removed <= size() && count > 0, index, removed, size(), count);
  size_t bytes =
      PageSlotOf(count) + BeginOf(index) - BeginOf(0) + BeginOf(size()) - BeginOf(index + removed);
  for (const Entry& entry : added) bytes += entry.key.size() + entry.value.size();
  std::string out(bytes, '\0');
  out[0] = in[0];
  SetBigEndian(&out[1], count, 2);
  size_t slot = 0, end = PageSlotOf(count);
  const auto keep = [&](size_t first, size_t last) {
    const size_t begin = BeginOf(first);
    char* to = &out[PageSlotOf(slot)];
    const char* from = &in[PageSlotOf(first)];
    for (size_t i = first; i < last; ++i, to += kPageSlotBytes, from += kPageSlotBytes) {
      std::memcpy(to, from, 2);
      SetBigEndian(to + 2, FromBigEndian({from + 2, 4}) - begin + end, 4);
    }
    slot += last - first;
    end += in.copy(&out[end], BeginOf(last) - begin, begin);
  };
  keep(0, index);
  for (const Entry& entry : added) end = PutPageEntry(entry, slot++, end, out);
  keep(index + removed, size());
  return out;
}

bool MapPage::IsWellFormed(const Row& bytes) {
  if (SizeOfRow(bytes) < kPageHeaderBytes) return false;
  const MapPage page(bytes);
  size_t begin = PageSlotOf(page.size());
  if (page.size() == 0 || begin > bytes->size()) return false;
  const size_t first_with_key = page.level() == 0 ? 0 : 1;
  for (size_t i = 0; i < page.size(); ++i) {
    const size_t end = page.NumberAt<4>(PageSlotOf(i) + 2);
    if (begin + page.NumberAt<2>(PageSlotOf(i)) > end || end > bytes->size()) return false;
    if (page.at(i).key.size() > kStateMapKeyBytesMax) return false;
    if (page.level() > 0 && page.at(i).value.size() != 8) return false;
    if (i > first_with_key && page.at(i - 1).key >= page.at(i).key) return false;
    begin = end;
  }
  return true;
}

int MapPage::level() const { return static_cast<int>(NumberAt<1>(0)); }
size_t MapPage::size() const { return NumberAt<2>(1); }

MapPage::Entry MapPage::at(size_t index) const {
  const size_t key = BeginOf(index);
  const size_t value = key + NumberAt<2>(PageSlotOf(index));
  const size_t end = NumberAt<4>(PageSlotOf(index) + 2);
  return {{page_->data() + key, value - key}, {page_->data() + value, end - value}};
}

std::vector<MapPage::Entry> MapPage::Entries() const {
  const size_t count = size();
  std::vector<Entry> out;
  out.reserve(count + 1);  // Most callers add an entry.
  for (size_t i = 0; i < count; ++i) out.push_back(at(i));
  return out;
}

size_t MapPage::CountBelow(std::string_view key) const {
  return FirstIndexNotBefore(0, size(), [&](size_t i) { return at(i).key < key; });
}

bool MapPage::HasAt(size_t index, std::string_view key) const {
  return index < size() && at(index).key == key;
}

size_t MapPage::IndexOfChildFor(std::string_view key) const {
  return FirstIndexNotBefore(1, size(), [&](size_t i) { return at(i).key <= key; }) - 1;
}

uint64_t MapPage::child(size_t index) const { return FromBigEndian(at(index).value); }

}  // namespace troupe
