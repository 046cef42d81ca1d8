// StoredMaps: reads the StateMaps and DiskMaps of an actor from its stored rows, as a backup has
// them, without the actor's program.
//
// Does no I/O. It keeps the pages that a node keeps while the actor is active, and passes the cold
// leaves of a DiskMap on as they come. So a map may be larger than the memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "troupe/actors/rows.h"
#include "troupe/runtime/json_text.h"

namespace troupe {

// A value, or a part of a key, of a map whose types are known only by their code.
using MapScalar = std::variant<int64_t, uint64_t, double, std::string, absl::Time>;

struct StoredMapEntry {
  std::string_view map;
  std::string_view code;  // See state_map_types.h.
  std::string_view key;
  std::string_view value;

  // These two throw FAILED for a code that this program does not know.
  std::vector<MapScalar> DecodeKey() const;  // Has several parts for a std::pair.
  MapScalar DecodeValue() const;             // Not for a struct.
  bool has_struct() const;
  // The same as JSON, spelled as in json_message.h. A key with several parts is an array.
  Json KeyAsJson() const;
  Json ValueAsJson() const;
};

class StoredMaps {
 public:
  // The entries come in no certain order.
  explicit StoredMaps(std::function<void(const StoredMapEntry&)> take) : take_(std::move(take)) {}

  // Takes the rows of one actor, in the order of their ids. Ignores those of other modules.
  void Add(uint64_t row_id, std::string_view bytes);
  // Ends the actor, so that the next may follow. Says what was damaged, by the name of the map. The
  // name is empty if that concerns the list of the maps.
  std::map<std::string, std::string> End();

 private:
  struct Map {
    std::string name;
    std::string code;
    size_t listed_entries = 0;
    size_t entries = 0;
  };

  void ReadTrees();
  void ReadBelow(uint64_t number, int above_level, size_t map);
  void ReadLeaf(const Row& page, Map& map);

  const std::function<void(const StoredMapEntry&)> take_;
  std::map<uint64_t, Row> pages_;  // Those that ReadTrees() has not reached yet.
  std::vector<Map> maps_;
  std::map<uint64_t, size_t> cold_leaves_;  // The index of the map that expects each.
  bool has_bad_head_ = false;
};

// Returns true if the row is a page of its actor's maps.
bool IsPageOfMaps(uint64_t row_id);

// Finds the entries in which the maps of one actor differ between two moments. It reads only the
// `changed` rows, the pages above them, and pages that have gone from one map to another.
//
// `take` gets an entry as it was and as it is, of which one may be null. Erased entries come first.
// Entries that a damaged tree does not lead to count as absent.
using ReadStoredRow = absl::FunctionRef<Row(uint64_t row_id)>;
using TakeChangedEntry = absl::FunctionRef<void(const StoredMapEntry*, const StoredMapEntry*)>;
void CompareStoredMaps(ReadStoredRow before, ReadStoredRow after, const std::set<uint64_t>& changed,
                       TakeChangedEntry take);

}  // namespace troupe
