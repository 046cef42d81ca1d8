// MapPage: reads and writes one page of a StateMap. A page is a sorted list of keys with values.
//
// Pure. A MapPage reads the bytes where they are, so a search decodes only the keys that it
// compares. Pages are on disks and in backups, so their format must not change:
//
//   level       1 byte
//   count       2 bytes: the number of entries, at least 1
//   for each entry:
//     key size  2 bytes
//     end       4 bytes: the offset in the page at which the entry's value ends
//   for each entry: its key, then its value
//
// Numbers are big-endian. Keys are compared as unsigned bytes. Pages of level 0 are *leaves*, which
// have the entries of the map. In all other pages, each value is the number of a page of the next
// lower level, called a *child* (8 bytes). The keys in a child are not lower than the child's own
// key, and lower than the key of the next child. The key of the first child has no meaning.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/actors/rows.h"

namespace troupe {

class MapPage {
 public:
  struct Entry {
    std::string_view key;
    std::string_view value;

    size_t bytes() const;  // How many bytes the entry takes in a page.
  };

  static std::string Encode(int level, std::span<const Entry> entries);
  static bool IsWellFormed(const Row& page);

  // `page` must be well-formed. Keys and values are valid as long as the page exists.
  explicit MapPage(Row page) : page_(std::move(page)) {}

  int level() const;
  size_t size() const;
  Entry at(size_t index) const;
  std::vector<Entry> Entries() const;
  const Row& bytes() const { return page_; }
  // Returns the bytes of a page in which `added` takes the place of `removed` entries from `index`
  // on. The other entries are copied in bulk, without being decoded.
  std::string Splice(size_t index, size_t removed, std::span<const Entry> added) const;

  // For leaves: returns how many entries have a lower key than `key`.
  size_t CountBelow(std::string_view key) const;
  // For leaves: returns true if there is an entry at `index`, and this entry has the key.
  bool HasAt(size_t index, std::string_view key) const;

  // For other pages: returns the index of the child to which `key` belongs.
  size_t IndexOfChildFor(std::string_view key) const;
  uint64_t child(size_t index) const;

 private:
  template <size_t kWidth>
  size_t NumberAt(size_t offset) const;
  size_t BeginOf(size_t index) const;  // The offset of an entry's key. `index` may be size().

  Row page_;
};

}  // namespace troupe
