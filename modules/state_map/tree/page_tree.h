// PageTree: one StateMap of an actor, stored as a tree of pages. Keys and values are bytes.
//
// Does no I/O. Not thread-safe. All lasting data are in the Rows, and a PageTree is valid only
// until somebody else changes them. map_page.h describes the pages. A change of an entry writes the
// entry's leaf, and the head page if the number of entries changes. Only if a leaf is split or
// merged, the change writes pages of higher levels, too.
//
// The head page is a leaf that lists the maps of the actor which have entries. The key of a map is
// its name. The value consists of the number of the map's root page, the number of its entries (8
// bytes each), and the code of its types. If its values are structs, a colon and ValueFieldsOf()
// follow. The empty key has the number of the next new page. An actor whose maps are all empty has
// no pages.
//
// Errors: all functions throw PageTree::Error. Source: Comer, "The Ubiquitous B-Tree" (B+-trees),
// 1979.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "troupe/actors/rows.h"
#include "troupe/state_map/tree/map_page.h"
#include "troupe/state_map/untyped_state_map.h"

namespace troupe {

// A page is split when its entries take more bytes than this. The size is a trade-off: each change
// copies a whole page, but each page costs a few hundred bytes of overhead in the store.
inline constexpr size_t kPageBytes = 4096;

// What the head page says about one map.
struct ListedMap {
  explicit ListedMap(std::string_view value);  // Borrows it.

  uint64_t root;
  size_t size;
  std::string_view types;
  uint32_t value_fields = 0;
};

class PageTree {
 public:
  struct Error {
    std::string what;
  };
  // All leaves of a DiskMap but its first are cold rows. A function that needs one which is not in
  // memory throws this, before it has changed anything.
  struct OnDiskOnly {
    uint64_t number;
  };

  // `types` is a code for the types of the keys and values. Throws if the map has entries of other
  // types. All arguments must outlive the PageTree.
  PageTree(Rows pages, std::string_view name, std::string_view types);

  size_t size() const { return size_; }
  MapPosition Find(std::string_view key);
  // Returns the entry nearest to `key` in the direction that `search` gives. Without a key, returns
  // the lowest entry for an upward search, and the highest entry for a downward search.
  MapPosition Seek(std::optional<std::string_view> key, MapSearch search);

  // If the value is a struct, `value_fields` says how many fields it has in this program.
  void Put(std::string_view key, std::string_view value, uint32_t value_fields = 0);
  bool Erase(std::string_view key);
  void Clear();
  // Runs `changes`, which may use the functions above, and writes the head page only once for all.
  void Together(absl::FunctionRef<void()> changes);

  // Returns the highest `value_fields` since the map was last empty. Never throws.
  static uint32_t ValueFieldsOf(Rows pages, std::string_view name);

  // Returns about how many leaves all DiskMaps of the actor have. Reads none, and never throws.
  static size_t CountColdLeaves(Rows pages);

  // Deletes all maps of the actor. Never throws, so that a damaged actor can be erased.
  static void ClearAll(Rows pages);

 private:
  using Entry = MapPage::Entry;
  // A page that was split off another page, as an entry for the parent of both pages.
  struct Sibling {
    std::string key;
    std::string number;
  };
  // Says whether a page is the last one of its level, or whether an entry is the last of its level.
  enum class Place : uint8_t { kInside, kLast };

  MapPage Read(uint64_t number);
  MapPage ReadChild(const MapPage& parent, size_t index);
  MapPosition SeekIn(const MapPage& page, std::optional<std::string_view> key, MapSearch search);
  std::vector<Sibling> PutInto(uint64_t number, const MapPage& page, Entry entry, Place place);
  std::vector<Sibling> WriteOrSplit(uint64_t number, int level, std::span<const Entry> entries,
                                    Place added);
  bool EraseFrom(uint64_t number, const MapPage& page, std::string_view key);
  bool Merge(const MapPage& parent, size_t left);
  void PutEntry(Entry entry);
  void WriteHead();

  Rows pages_;
  const std::string_view name_;
  const std::string_view types_;
  uint64_t root_ = 0;  // Has no meaning while the map is empty.
  size_t size_ = 0;
  uint32_t value_fields_ = 0;
  uint64_t next_number_ = 1;
  bool within_changes_ = false;  // Of Together().
};

}  // namespace troupe
