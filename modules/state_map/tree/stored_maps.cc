#include "troupe/state_map/tree/stored_maps.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <climits>
#include <cmath>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"
#include "troupe/state_map/state_map_types.h"
#include "troupe/state_map/tree/page_tree.h"

namespace troupe {
namespace {

[[noreturn]] void RefuseMapCode(std::string_view code) {
  Throw(Failed(absl::StrCat("the map has types that this program does not know (",
                            std::string(code), "): use a newer one")));
}

constexpr uint64_t kFirstRowOfMaps = IdOfRow(StateMaps::kTable, 0);

// The maps of one actor at one moment, whose pages are read as they are needed.
class StoredTrees {
 public:
  using MapId = std::pair<std::string, std::string>;   // The name and the code.
  using Links = std::set<std::pair<uint64_t, MapId>>;  // Pages, with the maps that have them.

  explicit StoredTrees(ReadStoredRow read) : read_(read) {
    const std::optional<MapPage> head = Read(kHeadRow);
    if (!head || head->level() != 0) return;
    for (const auto& [name, value] : head->Entries()) {
      const ListedMap listed(value);
      if (!name.empty()) roots_.emplace(MapId(name, listed.types), listed.root);
    }
  }

  // Adds the children of a page to `links`, or notes that it is a leaf.
  void Visit(uint64_t number, Links& links) {
    if (number == kHeadRow) {
      for (const auto& [map, root] : roots_) links.emplace(root, map);
      return;
    }
    const std::optional<MapPage> page = Read(number);
    const MapId* const map = page ? MapOf(number, *page) : nullptr;
    if (!page || map == nullptr) return;
    if (page->level() == 0) return (void)leaves_.emplace(number, map);
    for (size_t i = 0; i < page->size(); ++i) links.emplace(page->child(i), *map);
  }

  // Calls take(entry, its value in `other`) for each entry of the visited leaves.
  template <typename Take>
  void LookUpIn(StoredTrees& other, Take take) {
    for (const auto& [number, map] : leaves_) {
      const std::optional<MapPage> leaf = Read(number);
      const auto root = other.roots_.find(*map);
      std::optional<MapPage> its;
      for (size_t i = 0, at = 0; leaf && i < leaf->size(); ++i) {
        const auto [key, value] = leaf->at(i);
        // Most entries follow the one before them in the other tree, too.
        if (root != other.roots_.end() && (!its || !its->HasAt(at, key))) {
          its = other.Descend(root->second, key, kHeadRow);
          at = its ? its->CountBelow(key) : 0;
        }
        std::optional<std::string_view> found;
        if (its && its->HasAt(at, key)) found = its->at(at++).value;
        take(StoredMapEntry{map->first, map->second, key, value}, found);
      }
    }
  }

 private:
  std::optional<MapPage> Read(uint64_t number) {
    if (const auto found = kept_.find(number); found != kept_.end()) return found->second;
    constexpr size_t kKeptPagesMax = 256;
    if (kept_.size() == kKeptPagesMax) kept_.clear();
    Row bytes = read_(number ^ kFirstRowOfMaps);
    std::optional<MapPage>& page = kept_[number];
    if (MapPage::IsWellFormed(bytes)) page.emplace(std::move(bytes));
    return page;
  }

  // Follows `key` down from the page `number`, or without a key the first children. Returns the
  // leaf, or with a `goal` other than kHeadRow that page, if the way leads through it.
  std::optional<MapPage> Descend(uint64_t number, std::optional<std::string_view> key,
                                 uint64_t goal) {
    for (int above = INT_MAX;;) {
      std::optional<MapPage> page = Read(number);
      if (!page || page->level() >= above) return std::nullopt;
      if (goal == kHeadRow ? page->level() == 0 : number == goal) return page;
      if (page->level() == 0) return std::nullopt;
      above = page->level();
      number = page->child(key ? page->IndexOfChildFor(*key) : 0);
    }
  }

  // A page does not name its map, so this searches for its first key from each root.
  const MapId* MapOf(uint64_t number, const MapPage& page) {
    const auto leaf = page.level() == 0 ? page : Descend(number, std::nullopt, kHeadRow);
    for (const auto& [map, root] : roots_) {
      if (leaf && Descend(root, leaf->at(0).key, number)) return &map;
    }
    return nullptr;
  }

  const ReadStoredRow read_;
  std::map<MapId, uint64_t> roots_;
  std::map<uint64_t, std::optional<MapPage>> kept_;
  std::map<uint64_t, const MapId*> leaves_;
};

struct JsonOfScalar {
  template <std::integral Number>
  Json operator()(Number number) const {
    constexpr int64_t kExactMax = int64_t{1} << 53;
    const bool is_exact =
        std::cmp_less_equal(number, kExactMax) && std::cmp_less_equal(-kExactMax, number);
    return is_exact ? Json(number) : Json(std::to_string(number));
  }
  Json operator()(double number) const {
    if (std::isnan(number)) return "NaN";
    if (std::isinf(number)) return number > 0 ? "Infinity" : "-Infinity";
    char digits[32];
    return Json::Raw({digits, std::to_chars(digits, std::end(digits), number).ptr});
  }
  Json operator()(const std::string& text) const { return IsUtf8(text) ? text : ShownKey(text); }
  Json operator()(absl::Time time) const {
    return FormatSpan(ValueForm::kTime, time - absl::UnixEpoch());
  }
};

}  // namespace

// ---- StoredMapEntry

bool StoredMapEntry::has_struct() const { return code.ends_with('m'); }

Json StoredMapEntry::KeyAsJson() const {
  std::vector<Json> parts;
  for (const MapScalar& part : DecodeKey()) parts.push_back(std::visit(JsonOfScalar(), part));
  return parts.size() == 1 ? parts.front() : Json(parts);
}

Json StoredMapEntry::ValueAsJson() const { return std::visit(JsonOfScalar(), DecodeValue()); }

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
  if (!IsPageOfMaps(row_id)) return;
  const uint64_t number = row_id ^ kFirstRowOfMaps;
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

// ---- Comparing

bool IsPageOfMaps(uint64_t row_id) {
  return ((row_id ^ kFirstRowOfMaps) & ~kColdRow) <= kRowNumberMax;
}

void CompareStoredMaps(ReadStoredRow before, ReadStoredRow after, const std::set<uint64_t>& changed,
                       TakeChangedEntry take) {
  StoredTrees was(before), is(after);
  std::set<uint64_t> visited;
  for (const uint64_t row_id : changed) {
    if (IsPageOfMaps(row_id)) visited.insert(row_id ^ kFirstRowOfMaps);
  }
  // Numbers are used again once all maps have been empty. So a page may keep its number and its
  // bytes, and yet belong to another map.
  for (std::vector<uint64_t> pages(visited.begin(), visited.end()); !pages.empty();) {
    StoredTrees::Links old_links, new_links, differing;
    for (const uint64_t number : std::exchange(pages, {})) {
      was.Visit(number, old_links);
      is.Visit(number, new_links);
    }
    std::ranges::set_symmetric_difference(old_links, new_links,
                                          std::inserter(differing, differing.end()));
    for (const auto& [number, map] : differing) {
      if (visited.insert(number).second) pages.push_back(number);
    }
  }
  was.LookUpIn(is, [take](const StoredMapEntry& entry, std::optional<std::string_view> value) {
    if (!value) take(&entry, nullptr);
  });
  is.LookUpIn(was, [take](const StoredMapEntry& entry, std::optional<std::string_view> value) {
    const StoredMapEntry old{entry.map, entry.code, entry.key, value.value_or("")};
    if (value != entry.value) take(value ? &old : nullptr, &entry);
  });
}

}  // namespace troupe
