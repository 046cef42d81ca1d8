// Shows the maps of an actor to an operator, from its stored pages (actors/shows_rows.h).
#include <climits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/rpc/status.h"
#include "troupe/state_map/state_map_types.h"
#include "troupe/state_map/tree/page_tree.h"
#include "troupe/state_map/tree/stored_maps.h"

namespace troupe {
namespace {

constexpr size_t kShownPageBytes = 256 << 10;  // A page ends early after so many.

MapPage ShownPage(ShowsRows::ReadRow read, uint64_t number, int above_level) {
  Row bytes = read(number);
  if (!MapPage::IsWellFormed(bytes) || MapPage(bytes).level() >= above_level)
    Throw(Failed("a page of its maps is missing or damaged"));
  return MapPage(std::move(bytes));
}

ShownItem ShowEntry(const StoredMapEntry& entry) {
  ShownItem item{Json::Object({{"key", entry.KeyAsJson()}})};
  if (entry.has_struct()) {
    item.messages.push_back({"value", std::string(entry.value)});
  } else {
    item.object.Add({{"value", entry.ValueAsJson()}});
  }
  return item;
}

// Returns the stored form of a key, or of the first part of a pair.
std::string KeyOfTypedText(std::string_view code, const std::string& text) {
  const char kind = code.size() < 2 ? '\0' : code[code.starts_with(kDiskMapCode) ? 1 : 0];
  const auto time = ParseSpan(ValueForm::kTime, text);
  std::string key;
  if (int64_t number = 0; kind == 'i' && absl::SimpleAtoi(text, &number)) {
    MapKey<int64_t>::Append(number, key);
  } else if (uint64_t whole = 0; kind == 'u' && absl::SimpleAtoi(text, &whole)) {
    MapKey<uint64_t>::Append(whole, key);
  } else if (kind == 't' && time) {
    MapKey<absl::Time>::Append(absl::UnixEpoch() + *time, key);
  } else if (kind == 's') {
    MapKey<std::string>::Append(text, key);
  } else {
    Throw(Failed(absl::StrCat("the keys of the map begin with ",
                              kind == 't' ? ExpectedSpan(ValueForm::kTime) : "a whole number",
                              ", got \"", text, "\"")));
  }
  return key;
}

struct ShownEntries {
  ShowsRows::ReadRow read;
  std::string_view code;
  std::string first;
  size_t most = 0;
  ShowsRows::EntryPage page = {};
  size_t bytes = 0;

  // Returns false when the page is full.
  bool AddBelow(uint64_t number, int above_level) {
    const MapPage node = ShownPage(read, number, above_level);
    if (node.level() > 0) {
      for (size_t i = node.IndexOfChildFor(first); i < node.size(); ++i) {
        if (!AddBelow(node.child(i), node.level())) return false;
      }
      return true;
    }
    for (size_t i = node.CountBelow(first); i < node.size(); ++i) {
      const auto [key, value] = node.at(i);
      if (page.entries.size() == most || bytes >= kShownPageBytes) {
        page.next = std::string(key);
        return false;
      }
      page.entries.push_back(ShowEntry({{}, code, key, value}));
      bytes += key.size() + value.size();
    }
    return true;
  }
};

}  // namespace

std::vector<ShownItem> StateMaps::ListItems(ReadRow read) const {
  const MapPage head = ShownPage(read, kHeadRow, 1);
  std::vector<ShownItem> items;
  for (const auto& [name, value] : head.Entries()) {
    if (name.empty()) continue;  // The number of the next page.
    items.push_back({Json::Object({{"name", std::string(name)}, {"size", ListedMap(value).size}})});
  }
  return items;
}

// EntryPage::next is the first key of the next page.
ShowsRows::EntryPage StateMaps::ListEntries(ReadRow read, const EntryRequest& request) const {
  const MapPage head = ShownPage(read, kHeadRow, 1);
  const size_t at = head.CountBelow(request.name);
  if (request.name.empty() || !head.HasAt(at, request.name)) return {};
  const ListedMap map(head.at(at).value);
  ShownEntries entries{read, map.types, request.after.value_or(""), request.most};
  if (request.from && !request.after) entries.first = KeyOfTypedText(map.types, *request.from);
  entries.AddBelow(map.root, INT_MAX);
  return std::move(entries.page);
}

}  // namespace troupe
