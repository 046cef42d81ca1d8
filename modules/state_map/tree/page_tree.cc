#include "troupe/state_map/tree/page_tree.h"

#include <algorithm>
#include <charconv>
#include <climits>
#include <tuple>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "absl/strings/str_cat.h"
#include "kj/common.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// A page with fewer bytes is merged with a neighbour, if the result is no larger than
// kMergedPageBytes. The result has room left, so that the next new entry does not split it again.
constexpr size_t kSmallPageBytes = kPageBytes / 4;
constexpr size_t kMergedPageBytes = kPageBytes * 3 / 4;
static_assert(3 * (kStateMapKeyBytesMax + 16) <= kPageBytes,
              "A page must have room for three children: raise kPageBytes");

// Returns the index of the first entry that goes into the second page when `entries` are split in
// the middle. Returns entries.size() if the entries need not be split.
size_t MiddleOfFullPage(std::span<const MapPage::Entry> entries) {
  size_t bytes = 0;
  for (const auto& entry : entries) bytes += entry.bytes();
  if (bytes <= kPageBytes || entries.size() == 1) return entries.size();
  size_t middle = 1;
  for (size_t left = entries[0].bytes(); left < bytes / 2 && middle + 1 < entries.size();) {
    left += entries[middle++].bytes();
  }
  return middle;
}

// Deletes a page and all pages below it. Reads no leaves, except if the page itself is a leaf. If
// `level` is given and the page has another level, the page is damaged, and its children are left.
void DeletePageAndChildren(Rows pages, uint64_t number, std::optional<int> level = std::nullopt) {
  Row bytes = pages.Read(number);
  pages.Delete(number);
  if (bytes == nullptr) return;
  const MapPage page(std::move(bytes));
  if (level.has_value() && page.level() != *level) return;
  for (size_t i = 0; page.level() > 0 && i < page.size(); ++i) {
    if (page.level() == 1) {
      pages.Delete(page.child(i));
    } else {
      DeletePageAndChildren(pages, page.child(i), page.level() - 1);
    }
  }
}

// Counts no leaves below a page that is damaged, or whose level is not below `above`.
size_t CountLeavesBelow(Rows pages, uint64_t number, int above) {
  Row bytes = pages.Read(number);
  if (bytes == nullptr) return 0;
  const MapPage page(std::move(bytes));
  if (page.level() == 0 || page.level() >= above) return 0;
  if (page.level() == 1) return page.size();
  size_t leaves = 0;
  for (size_t i = 0; i < page.size(); ++i)
    leaves += CountLeavesBelow(pages, page.child(i), page.level());
  return leaves;
}

PageTree::Error DamagedPage(uint64_t number) {
  return {absl::StrCat("its page ", number,
                       " is missing or damaged: restore the actor from a backup, or erase it")};
}

bool IsBeyond(std::string_view found, std::string_view key, MapSearch search) {
  switch (search) {
    case MapSearch::kAtOrAbove:
      return found >= key;
    case MapSearch::kAbove:
      return found > key;
    case MapSearch::kAtOrBelow:
      return found <= key;
    case MapSearch::kBelow:
      return found < key;
  }
  return false;
}

}  // namespace

ListedMap::ListedMap(std::string_view value)
    : root(FromBigEndian(value.substr(0, 8))),
      size(value.size() < 16 ? 0 : FromBigEndian(value.substr(8, 8))),
      types(value.size() < 16 ? "" : value.substr(16)) {
  const size_t colon = types.find(':');
  if (colon == types.npos) return;
  std::from_chars(types.data() + colon + 1, types.data() + types.size(), value_fields);
  types = types.substr(0, colon);
}

PageTree::PageTree(Rows pages, std::string_view name, std::string_view types)
    : pages_(pages), name_(name), types_(types) {
  if (name.empty() || name.size() > kStateMapNameBytesMax) {
    throw Error{absl::StrCat("the name of a map must have 1 to ", kStateMapNameBytesMax, " bytes")};
  }
  Row bytes = pages_.Read(kHeadRow);
  if (bytes == nullptr && pages_.IsDamaged(kHeadRow)) throw DamagedPage(kHeadRow);
  if (bytes == nullptr) return;  // The actor has no maps.
  const MapPage head(std::move(bytes));
  if (head.level() != 0 || !head.HasAt(0, "")) throw DamagedPage(kHeadRow);
  next_number_ = FromBigEndian(head.at(0).value);
  if (next_number_ == kHeadRow || next_number_ > kRowNumberMax / 2) throw DamagedPage(kHeadRow);
  const size_t index = head.CountBelow(name);
  if (!head.HasAt(index, name)) return;
  const ListedMap listed(head.at(index).value);
  if (listed.types != types) {
    throw Error{
        "its entries were saved with other types of keys or values: declare the map with its old "
        "types and class, and give the map with the new types another name"};
  }
  root_ = listed.root;
  size_ = listed.size;
  value_fields_ = listed.value_fields;
}

uint32_t PageTree::ValueFieldsOf(Rows pages, std::string_view name) {
  Row bytes = pages.Read(kHeadRow);
  if (bytes == nullptr) return 0;
  const MapPage head(std::move(bytes));
  const size_t index = head.CountBelow(name);
  return head.HasAt(index, name) ? ListedMap(head.at(index).value).value_fields : 0;
}

MapPage PageTree::Read(uint64_t number) {
  Row bytes = pages_.Read(number);
  if (bytes == nullptr && pages_.IsOnDiskOnly(number)) throw OnDiskOnly{number};
  if (bytes == nullptr) throw DamagedPage(number);
  return MapPage(std::move(bytes));
}

MapPage PageTree::ReadChild(const MapPage& parent, size_t index) {
  MapPage child = Read(parent.child(index));
  if (child.level() != parent.level() - 1) throw DamagedPage(parent.child(index));
  return child;
}

// ---- Searches

MapPosition PageTree::Find(std::string_view key) {
  if (size_ == 0) return {};
  MapPage page = Read(root_);
  while (page.level() > 0) page = ReadChild(page, page.IndexOfChildFor(key));
  const size_t index = page.CountBelow(key);
  return page.HasAt(index, key) ? MapPosition{page.bytes(), index, pages_.writes()} : MapPosition{};
}

MapPosition PageTree::Seek(std::optional<std::string_view> key, MapSearch search) {
  if (size_ == 0) return {};
  MapPosition found = SeekIn(Read(root_), key, search);
  // Check that the entry lies on the requested side of `key`. In a damaged tree it may not, and a
  // loop over the map might then never end.
  if (found && key.has_value() &&
      !IsBeyond(MapPage(found.page).at(found.index).key, *key, search)) {
    throw DamagedPage(root_);
  }
  return found;
}

MapPosition PageTree::SeekIn(const MapPage& page, std::optional<std::string_view> key,
                             MapSearch search) {
  const bool ascends = search == MapSearch::kAtOrAbove || search == MapSearch::kAbove;
  // Stepping back from index 0 wraps around to SIZE_MAX, so one bounds check covers both ends of
  // the page.
  size_t index = ascends ? 0 : page.size() - 1;
  if (page.level() == 0) {
    if (key.has_value()) {
      index = page.CountBelow(*key);
      const bool after_key = search == MapSearch::kAbove || search == MapSearch::kAtOrBelow;
      if (after_key && page.HasAt(index, *key)) ++index;
      if (!ascends) --index;
    }
    return index < page.size() ? MapPosition{page.bytes(), index, pages_.writes()} : MapPosition{};
  }
  if (key.has_value()) index = page.IndexOfChildFor(*key);
  if (MapPosition found = SeekIn(ReadChild(page, index), key, search)) return found;
  // The child for `key` has no match, so go on to the next child in the direction of the search.
  // All entries of that child lie beyond the key, so its nearest entry is the result.
  index = ascends ? index + 1 : index - 1;
  return index < page.size() ? SeekIn(ReadChild(page, index), std::nullopt, search) : MapPosition{};
}

// ---- New and changed entries

void PageTree::Put(std::string_view key, std::string_view value, uint32_t value_fields) {
  if (key.size() > kStateMapKeyBytesMax) {
    throw Error{absl::StrCat("a key of the map would take ", key.size(), " bytes; at most ",
                             kStateMapKeyBytesMax, " are allowed")};
  }
  if (value.size() > kStateMapValueBytesMax) {
    throw Error{absl::StrCat("a value of the map would take ", value.size(), " bytes; at most ",
                             kStateMapValueBytesMax, " are allowed: divide it among several keys")};
  }
  Together([&] {
    value_fields_ = std::max(value_fields_, value_fields);
    PutEntry({key, value});
  });
}

void PageTree::PutEntry(Entry entry) {
  if (size_ == 0) {
    const Row head = pages_.Read(kHeadRow);
    if (head != nullptr && MapPage(head).size() > kStateMapsMax) {
      throw Error{absl::StrCat("the actor has entries in ", kStateMapsMax,
                               " other maps already: use one map whose keys are pairs")};
    }
    root_ = next_number_++;
    size_ = 1;
    return pages_.Write(root_, MapPage::Encode(0, {&entry, 1}));
  }
  const MapPage root = Read(root_);
  std::vector<Sibling> siblings = PutInto(root_, root, entry, Place::kLast);
  for (int level = root.level() + 1; !siblings.empty(); ++level) {
    const std::string old_root = ToBigEndian(std::exchange(root_, next_number_++));
    std::vector<Entry> children = {{"", old_root}};
    for (const Sibling& sibling : siblings) children.push_back({sibling.key, sibling.number});
    siblings = WriteOrSplit(root_, level, children, Place::kInside);
  }
}

// Puts the entry into the page, or into a page below it. Returns the pages that were split off.
std::vector<PageTree::Sibling> PageTree::PutInto(uint64_t number, const MapPage& page, Entry entry,
                                                 Place place) {
  if (page.level() == 0) {
    const size_t index = page.CountBelow(entry.key);
    const bool replaces = page.HasAt(index, entry.key);
    size_ += !replaces;
    std::string bytes = page.Splice(index, replaces, {&entry, 1});
    if (bytes.size() <= kPageBytes) {
      pages_.Write(number, std::move(bytes));
      return {};
    }
    const MapPage full(std::make_shared<const std::string>(std::move(bytes)));
    return WriteOrSplit(number, 0, full.Entries(), index == page.size() ? place : Place::kInside);
  }
  size_t index = page.IndexOfChildFor(entry.key);
  if (index + 1 < page.size()) place = Place::kInside;
  const auto siblings = PutInto(page.child(index), ReadChild(page, index), entry, place);
  if (siblings.empty()) return {};
  std::vector<Entry> entries = page.Entries();
  for (const Sibling& sibling : siblings) {
    entries.insert(entries.begin() + static_cast<ptrdiff_t>(++index),
                   {sibling.key, sibling.number});
  }
  return WriteOrSplit(number, page.level(), entries, place);
}

// Writes the entries to the page `number`. Entries that do not fit go to new pages, which are
// returned. `added` is kLast if the newly added entry is the last one on its level of the tree.
std::vector<PageTree::Sibling> PageTree::WriteOrSplit(uint64_t number, int level,
                                                      std::span<const Entry> entries, Place added) {
  size_t middle = MiddleOfFullPage(entries);
  if (middle == entries.size()) {
    pages_.Write(number, MapPage::Encode(level, entries));
    return {};
  }
  // A new entry at the very end suggests that keys only rise, as in a log. The left page would then
  // get no more entries, so keep it full, and move only the new entry to the new page.
  if (added == Place::kLast) middle = entries.size() - 1;
  // Both pages get an entry. An empty page would count as damaged when it is loaded again.
  TROUPE_INVARIANT(middle > 0 && middle < entries.size(), name_, number, middle, entries.size());
  auto siblings = WriteOrSplit(number, level, entries.first(middle), Place::kInside);
  const bool cold = level == 0 && types_.starts_with(kDiskMapCode);
  const uint64_t second = next_number_++ | (cold ? kColdRow : 0);
  siblings.push_back({std::string(entries[middle].key), ToBigEndian(second)});
  for (Sibling& more : WriteOrSplit(second, level, entries.subspan(middle), Place::kInside)) {
    siblings.push_back(std::move(more));
  }
  return siblings;
}

// ---- Erased entries

bool PageTree::Erase(std::string_view key) {
  if (!Find(key)) return false;
  Together([&] {
    size_ = EraseFrom(root_, Read(root_), key) ? size_ - 1 : 0;
    while (size_ > 0 && (root_ & kColdRow) == 0) {
      const MapPage root = Read(root_);
      if (root.level() == 0 || root.size() > 1) break;
      pages_.Delete(std::exchange(root_, root.child(0)));
    }
  });
  return true;
}

// Erases an entry that is in the page or in a page below it. Returns false if the page was deleted,
// because it has become empty.
bool PageTree::EraseFrom(uint64_t number, const MapPage& page, std::string_view key) {
  size_t gone = page.level() == 0 ? page.CountBelow(key) : page.IndexOfChildFor(key);
  // Erase() has just found the key by the same pages, so no other entry is erased in its place.
  TROUPE_INVARIANT(page.level() > 0 || page.HasAt(gone, key), name_, number, gone, page.size());
  if (page.level() > 0 && EraseFrom(page.child(gone), ReadChild(page, gone), key)) {
    if (ReadChild(page, gone).bytes()->size() >= kSmallPageBytes) return true;
    const bool into_previous = gone > 0 && Merge(page, gone - 1);
    if (!into_previous) {
      if (gone + 1 == page.size() || !Merge(page, gone)) return true;
      ++gone;
    }
  }
  if (page.size() == 1) {
    pages_.Delete(number);
    return false;
  }
  pages_.Write(number, page.Splice(gone, 1, {}));
  return true;
}

// Moves the entries of the child after `left` into the child `left`, and deletes the emptied child.
// Returns false, and changes nothing, if the result would be too large, or a child is on disk only.
bool PageTree::Merge(const MapPage& parent, size_t left) {
  if (pages_.IsOnDiskOnly(parent.child(left)) || pages_.IsOnDiskOnly(parent.child(left + 1)))
    return false;
  const MapPage first = ReadChild(parent, left), second = ReadChild(parent, left + 1);
  std::vector<Entry> moved = second.Entries();
  // The key of a page's first child has no meaning. The parent has the real key.
  if (second.level() > 0) moved[0].key = parent.at(left + 1).key;
  size_t bytes = first.bytes()->size();
  for (const Entry& entry : moved) bytes += entry.bytes();
  if (bytes > kMergedPageBytes) return false;
  std::vector<Entry> entries = first.Entries();
  if (first.level() == 0 && entries.back().key >= moved[0].key) {
    throw DamagedPage(parent.child(left + 1));
  }
  entries.insert(entries.end(), moved.begin(), moved.end());
  pages_.Write(parent.child(left), MapPage::Encode(first.level(), entries));
  pages_.Delete(parent.child(left + 1));
  return true;
}

void PageTree::Clear() {
  if (size_ == 0) return;
  Together([this] {
    DeletePageAndChildren(pages_, root_);
    size_ = 0;
  });
}

size_t PageTree::CountColdLeaves(Rows pages) {
  Row bytes = pages.Read(kHeadRow);
  if (bytes == nullptr) return 0;
  const MapPage head(std::move(bytes));
  size_t leaves = 0;
  for (size_t i = 1; i < head.size(); ++i) {
    const ListedMap map(head.at(i).value);
    if (map.types.starts_with(kDiskMapCode)) leaves += CountLeavesBelow(pages, map.root, INT_MAX);
  }
  return leaves;
}

void PageTree::ClearAll(Rows pages) {
  if (pages.IsDamaged(kHeadRow)) return pages.Delete(kHeadRow);
  Row bytes = pages.Read(kHeadRow);
  if (bytes == nullptr) return;
  const MapPage head(std::move(bytes));
  for (size_t i = 1; i < head.size(); ++i) {
    DeletePageAndChildren(pages, ListedMap(head.at(i).value).root);
  }
  pages.Delete(kHeadRow);
}

// ---- The head page

void PageTree::Together(absl::FunctionRef<void()> changes) {
  if (std::exchange(within_changes_, true)) return changes();
  KJ_DEFER(within_changes_ = false);
  const auto listed = [this] { return std::tuple(root_, size_, value_fields_, next_number_); };
  const auto before = listed();
  try {
    changes();
  } catch (const Error&) {
    // The actor may catch the error and go on, so the head must cover the changes that are done.
    if (listed() != before) WriteHead();
    throw;
  }
  if (listed() != before) WriteHead();
}

void PageTree::WriteHead() {
  const Row head = pages_.Read(kHeadRow);
  absl::InlinedVector<Entry, 4> entries(1);
  if (head != nullptr) {
    const MapPage maps(head);
    for (size_t i = 1; i < maps.size(); ++i) entries.push_back(maps.at(i));
  }
  const std::string next = ToBigEndian(next_number_);
  std::string listed(16 + types_.size(), '\0');
  SetBigEndian(&listed[0], root_, 8);
  SetBigEndian(&listed[8], size_, 8);
  types_.copy(&listed[16], types_.size());
  if (value_fields_ > 0) absl::StrAppend(&listed, ":", value_fields_);
  entries[0].value = next;
  auto at = std::ranges::lower_bound(entries, name_, {}, &Entry::key);
  if (at != entries.end() && at->key == name_) at = entries.erase(at);
  if (size_ > 0) entries.insert(at, {name_, listed});
  if (entries.size() == 1) return pages_.Delete(kHeadRow);
  pages_.Write(kHeadRow, MapPage::Encode(0, entries));
}

}  // namespace troupe
