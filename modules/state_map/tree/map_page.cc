#include "troupe/state_map/tree/map_page.h"

#include "troupe/actors/names/big_endian.h"
#include "troupe/state_map/untyped_state_map.h"

namespace troupe {
namespace {

constexpr size_t kPageHeaderBytes = 3;
constexpr size_t kPageSlotBytes = 6;

// Returns the offset in a page of the slot for entry `index`. The slot has two numbers: the size of
// the entry's key, and the offset at which its value ends.
constexpr size_t PageSlotOf(size_t index) { return kPageHeaderBytes + index * kPageSlotBytes; }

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

size_t MapPage::Entry::bytes() const { return kPageSlotBytes + key.size() + value.size(); }

std::string MapPage::Encode(int level, std::span<const Entry> entries) {
  size_t bytes = kPageHeaderBytes;
  for (const Entry& entry : entries) bytes += entry.bytes();
  std::string out(bytes, '\0');
  out[0] = static_cast<char>(level);
  SetBigEndian(&out[1], entries.size(), 2);
  size_t end = PageSlotOf(entries.size());
  for (size_t i = 0; i < entries.size(); ++i) {
    end += entries[i].key.copy(&out[end], entries[i].key.size());
    end += entries[i].value.copy(&out[end], entries[i].value.size());
    SetBigEndian(&out[PageSlotOf(i)], entries[i].key.size(), 2);
    SetBigEndian(&out[PageSlotOf(i) + 2], end, 4);
  }
  return out;
}

bool MapPage::IsWellFormed(const Row& bytes) {
  if (SizeOfRow(bytes) < kPageHeaderBytes) return false;
  const MapPage page(bytes);
  size_t begin = PageSlotOf(page.size());
  if (page.size() == 0 || begin > bytes->size()) return false;
  const size_t first_with_key = page.level() == 0 ? 0 : 1;
  for (size_t i = 0; i < page.size(); ++i) {
    const size_t end = page.NumberAt(PageSlotOf(i) + 2, 4);
    if (begin + page.NumberAt(PageSlotOf(i), 2) > end || end > bytes->size()) return false;
    if (page.at(i).key.size() > kStateMapKeyBytesMax) return false;
    if (page.level() > 0 && page.at(i).value.size() != 8) return false;
    if (i > first_with_key && page.at(i - 1).key >= page.at(i).key) return false;
    begin = end;
  }
  return true;
}

uint64_t MapPage::NumberAt(size_t offset, size_t width) const {
  return FromBigEndian({page_->data() + offset, width});
}

int MapPage::level() const { return static_cast<int>(NumberAt(0, 1)); }
size_t MapPage::size() const { return NumberAt(1, 2); }

MapPage::Entry MapPage::at(size_t index) const {
  const size_t key = index == 0 ? PageSlotOf(size()) : NumberAt(PageSlotOf(index - 1) + 2, 4);
  const size_t value = key + NumberAt(PageSlotOf(index), 2);
  const size_t end = NumberAt(PageSlotOf(index) + 2, 4);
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
