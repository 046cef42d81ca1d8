#include "troupe/state_map/tree/stored_maps.h"

#include <bit>
#include <climits>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/rpc/status.h"
#include "troupe/state_map/state_map_types.h"
#include "troupe/state_map/tree/page_tree.h"

namespace troupe {
namespace {

[[noreturn]] void RefuseMapCode(std::string_view code) {
  Throw(Failed(absl::StrCat("the map has types that this program does not know (",
                            std::string(code), "): use a newer one")));
}

}  // namespace

// ---- StoredMapEntry

bool StoredMapEntry::has_struct() const { return code.ends_with('m'); }

std::vector<MapScalar> StoredMapEntry::DecodeKey() const {
  std::string_view kinds = code.substr(0, code.size() - 1);
  if (kinds.starts_with(kDiskMapCode)) kinds.remove_prefix(1);
  if (kinds.empty()) RefuseMapCode(code);
  std::vector<MapScalar> parts;
  for (std::string_view rest = key; const char kind : kinds) {
    switch (kind) {
      case 'i':
        parts.emplace_back(MapKey<int64_t>::Take(rest));
        break;
      case 'u':
        parts.emplace_back(MapKey<uint64_t>::Take(rest));
        break;
      case 't':
        parts.emplace_back(MapKey<absl::Time>::Take(rest));
        break;
      case 's':
        parts.emplace_back(MapKey<std::string>::Take(rest));
        break;
      default:
        RefuseMapCode(code);
    }
  }
  return parts;
}

MapScalar StoredMapEntry::DecodeValue() const {
  switch (code.empty() ? '\0' : code.back()) {
    case MapValue<int64_t>::kCode:
      return static_cast<int64_t>(FromBigEndian(value));
    case MapValue<uint64_t>::kCode:
      return FromBigEndian(value);
    case MapValue<double>::kCode:
      return std::bit_cast<double>(FromBigEndian(value));
    case MapValue<std::string>::kCode:
      return std::string(value);
    default:
      RefuseMapCode(code);
  }
}

// ---- StoredMaps

void StoredMaps::Add(uint64_t row_id, std::string_view bytes) {
  const uint64_t number = row_id ^ IdOfRow(StateMaps::kTable, 0);
  if ((number & ~kColdRow) > kRowNumberMax) return;
  Row page = std::make_shared<const std::string>(bytes);
  if (!IsColdRow(row_id)) return (void)pages_.emplace(number, std::move(page));
  ReadTrees();
  if (const auto expected = cold_leaves_.extract(number)) ReadLeaf(page, maps_[expected.mapped()]);
}

std::map<std::string, std::string> StoredMaps::End() {
  ReadTrees();
  std::map<std::string, std::string> damage;
  if (std::exchange(has_bad_head_, false)) damage[""] = "the list of its maps is damaged";
  for (const Map& map : maps_) {
    if (map.entries == map.listed_entries) continue;
    damage[map.name] = absl::StrCat("the map should have ", map.listed_entries, " entries, but ",
                                    map.entries, " can be read");
  }
  maps_.clear();
  cold_leaves_.clear();
  return damage;
}

void StoredMaps::ReadTrees() {
  if (pages_.empty()) return;
  const auto found = pages_.extract(kHeadRow);
  has_bad_head_ =
      !found || !MapPage::IsWellFormed(found.mapped()) || MapPage(found.mapped()).level() != 0;
  if (!has_bad_head_) {
    for (const auto& [name, value] : MapPage(found.mapped()).Entries()) {
      if (name.empty()) continue;  // The number of the next page.
      const ListedMap listed(value);
      maps_.push_back({std::string(name), std::string(listed.types), listed.size});
      ReadBelow(listed.root, INT_MAX, maps_.size() - 1);
    }
  }
  pages_.clear();
}

// Each page is read only once, so a damaged tree cannot lead into a circle.
void StoredMaps::ReadBelow(uint64_t number, int above_level, size_t map) {
  if ((number & kColdRow) != 0) return (void)cold_leaves_.emplace(number, map);
  const auto found = pages_.extract(number);
  if (!found || !MapPage::IsWellFormed(found.mapped())) return;
  const MapPage page(found.mapped());
  if (page.level() == 0) return ReadLeaf(page.bytes(), maps_[map]);
  if (page.level() >= above_level) return;
  for (size_t i = 0; i < page.size(); ++i) ReadBelow(page.child(i), page.level(), map);
}

void StoredMaps::ReadLeaf(const Row& page, Map& map) {
  if (!MapPage::IsWellFormed(page)) return;
  const MapPage leaf(page);
  for (size_t i = 0; leaf.level() == 0 && i < leaf.size(); ++i, ++map.entries) {
    const auto [key, value] = leaf.at(i);
    take_({map.name, map.code, key, value});
  }
}

}  // namespace troupe
