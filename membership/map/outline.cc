#include "troupe/membership/map/outline.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "troupe/membership/map/limits.h"

// The lines of an outline:
//
//   v NUMBER                           the version, unless it is 0
//   k                                  the programs have declared their renames
//   j ID                               an index
//   m CODE NAME                        a map. A dropped one has `x` in place of `m`.
//   r TYPE USE                         a root
//   s NAME, e NAME, i NAME             a declaration, which its items follow
//   f NUMBER NAME TYPES PLACE VALUE    an item. A dropped one has `d` in place of `f`.
//   n NAME,NAME                        the other names of the item before it

namespace troupe {
namespace {

// Each name of an item is compared with each name of its counterpart, and a client may send any.
constexpr size_t kOtherNamesMax = 32;

// Merges two outlines. It walks both from their roots in step, and pairs the declarations that it
// reaches by the same path. Each pair becomes one declaration of the result.
class OutlineMerge {
 public:
  OutlineMerge(std::string_view older, std::string_view newer, const OutlineSides& sides)
      : older_(OutlineParts::Parse(older)), newer_(OutlineParts::Parse(newer)), sides_(sides) {}

  absl::StatusOr<std::string> Run() {
    merged_.version = std::max(older_.version, newer_.version);
    merged_.declares_renames = older_.declares_renames || newer_.declares_renames;
    if (auto s = MergeMaps(); !s.ok()) return s;
    std::map<std::string, std::pair<std::string, std::string>> roots;
    for (const auto& [use, type] : older_.roots) roots[use].first = type;
    for (const auto& [use, type] : newer_.roots) roots[use].second = type;
    for (const auto& [use, types] : roots) {
      merged_.roots[use] = MergeTypes(types.first, types.second);
      if (merged_.roots[use].empty()) return Conflict("the ", use, " has another type", InBoth());
    }
    size_t items = 0;
    while (merged_.declarations.size() < pairs_.size() && items < kOutlineBytesMax / kLineMin) {
      const auto [a, b] = pairs_[merged_.declarations.size()];
      const Origin origin = origins_[merged_.declarations.size()];
      origin_ = origin;
      origin_.is_within_built_in |= b != nullptr && b->is_built_in();
      auto both = a != nullptr && b != nullptr ? Merge(*a, *b) : Copy(a, b);
      if (!both.ok() && (origin.is_within_built_in || b->is_built_in()) && !origin.field.empty())
        return Conflict("in ", origin.field, ": ", both.status().message());
      if (!both.ok()) return both.status();
      items += 1 + both->items.size();
      merged_.declarations.push_back(*std::move(both));
    }
    std::string text = merged_.ToText();
    if (merged_.declarations.size() == pairs_.size() && text.size() <= kOutlineBytesMax)
      return text;
    return Conflict("the schemas of ", sides_.older, " and ", sides_.newer,
                    " together have an outline of more than ", kOutlineBytesMax, " bytes");
  }

 private:
  using Declaration = OutlineParts::Declaration;
  using Item = OutlineParts::Item;
  using Pair = std::pair<const Declaration*, const Declaration*>;  // One may be null.
  static constexpr size_t kLineMin = 8;                            // No line of an item is shorter.
  // The field by which a pair was first reached. Below a map or an optional, it stays the field
  // that has this type, because "`value`, field 1 of Entry" alone would not help the user.
  struct Origin {
    std::string field;
    bool is_within_built_in = false;
  };
  // Values of capnp::schema::Type::Which.
  static constexpr char kBool[] = "1", kText[] = "12", kData[] = "13", kCapability[] = "17",
                        kAny[] = "18";

  template <typename... Words>
  static absl::Status Conflict(const Words&... words) {
    return absl::InvalidArgumentError(absl::StrCat(words...));
  }
  std::string InBoth() const {
    return absl::StrCat(" in ", sides_.older, " than in ", sides_.newer);
  }

  // A program that lacks one map and brings another has probably renamed it, and would find it
  // empty.
  absl::Status MergeMaps() {
    merged_.maps = newer_.maps;
    const auto fresh = std::ranges::find_if(newer_.maps, [this](const auto& map) {
      return !map.second.dropped && !older_.maps.contains(map.first);
    });
    for (const auto& [name, old] : older_.maps) {
      const auto [at, is_missing] =
          merged_.maps.try_emplace(name, OutlineParts::Map{old.code, true});
      if (is_missing && !old.dropped && fresh != newer_.maps.end()) {
        return Conflict("the map ", name, " of ", sides_.older, " is missing in ", sides_.newer,
                        ", which has the new map ", fresh->first,
                        ". A map is stored under its name, so keep that. To replace a map, add the "
                        "new one in one update, and remove the old one in the next");
      }
      std::string& code = at->second.code;
      if (code == OutlineParts::kAnyCode) code = old.code;
      if (code != old.code && old.code != OutlineParts::kAnyCode)
        return Conflict("the map ", name, " has another class, or other keys or values,", InBoth());
    }
    return absl::OkStatus();
  }

  static bool IsStruct(const Declaration* one) { return one != nullptr && one->kind == 's'; }
  static bool IsSameKind(const Declaration& a, const Declaration& b) {
    return a.kind == b.kind && (a.name == b.name || !(a.is_built_in() || b.is_built_in()));
  }
  static bool IsPointer(const OutlineParts& in, const std::string& type) {
    return IsStruct(in.Find(type)) || type.starts_with('*') || type == kText || type == kData ||
           type == kCapability || type == kAny;
  }
  static std::string WithGroups(const std::string& name) { return name; }
  static std::string WithoutGroups(const std::string& name) {
    return name.substr(name.rfind('.') + 1);
  }
  // A field may become the first member of a new union, whose tag is 0 in old data.
  static std::string WithoutFirstMembers(const std::string& place) {
    std::vector<std::string> parts = absl::StrSplit(place, '/');
    std::erase_if(parts, [](const std::string& part) { return part.ends_with("=0"); });
    return absl::StrJoin(parts, "/");
  }
  // Obsolete items are often renamed, for example from "deposit" to "obsoleteDeposit".
  static std::string StemOf(const std::string& name) {
    return "." +
           absl::StrReplaceAll(absl::AsciiStrToLower(name), {{"obsolete", ""}, {"deprecated", ""}});
  }
  static bool IsSameName(const std::string& a, const std::string& b) {  // One may be in a group.
    return StemOf(a).ends_with(StemOf(b)) || StemOf(b).ends_with(StemOf(a));
  }

  static bool ShareName(const Item& a, const Item& b) {
    const auto names_b = [&b](const std::string& name) {
      return IsSameName(name, b.name) || std::ranges::any_of(b.other_names, [&](const auto& other) {
               return IsSameName(name, other);
             });
    };
    return names_b(a.name) || std::ranges::any_of(a.other_names, names_b);
  }
  // The field of a box in a map or an optional has no name of the user's.
  bool IsBox(const Declaration& one) const {
    return origin_.is_within_built_in && one.kind == 's' && one.items.size() == 1 &&
           one.items.begin()->second.name == "value";
  }

  // Returns the type in the merged outline, or "" if Cap'n Proto does not allow the change from `a`
  // to `b`. An empty argument means that this side lacks the item.
  std::string MergeTypes(std::string a, std::string b) {
    if (a == kAny && IsPointer(newer_, b)) a.clear();
    if (b == kAny && IsPointer(older_, a)) b.clear();
    if ((a.empty() || a[0] == '*') && (b.empty() || b[0] == '*') && !(a + b).empty()) {
      const auto element = MergeElements(a.erase(0, 1), b.erase(0, 1));
      return element.empty() ? "" : "*" + element;
    }
    if ((a.empty() || a[0] == '#') && (b.empty() || b[0] == '#')) {
      const Pair pair{older_.Find(a), newer_.Find(b)};
      if (pair == Pair()) return "#";
      if (pair.first && pair.second && !IsSameKind(*pair.first, *pair.second)) return "";
      const auto [at, fresh] = indexes_.emplace(pair, pairs_.size());
      if (fresh) {
        pairs_.push_back(pair);
        origins_.push_back(origin_);
      }
      return absl::StrCat("#", at->second);
    }
    if (a.empty() || b.empty()) return a + b;
    return a == b ? b : "";
  }

  // A list of values may become a list of structs whose first field is such a value.
  std::string MergeElements(const std::string& a, const std::string& b) {
    const auto wraps = [](const Declaration* one, const std::string& type) {
      if (!IsStruct(one) || one->is_built_in() || type == kBool || !one->items.contains(0))
        return false;
      return type.find('#') == type.npos && one->items.at(0).types == std::vector{type};
    };
    if (wraps(older_.Find(a), b)) return MergeTypes(a, "");
    return MergeTypes(wraps(newer_.Find(b), a) ? "" : a, b);
  }

  Item CopyItem(Item item, const OutlineParts& from) {
    for (std::string& type : item.types)
      type = &from == &older_ ? MergeTypes(type, "") : MergeTypes("", type);
    return item;
  }
  Declaration Copy(const Declaration* a, const Declaration* b) {
    Declaration out = a != nullptr ? *a : *b;
    for (auto& [number, item] : out.items) item = CopyItem(item, a != nullptr ? older_ : newer_);
    return out;
  }

  absl::StatusOr<Declaration> Merge(const Declaration& a, const Declaration& b) {
    const char* what = b.kind == 'i' ? "method" : b.kind == 'e' ? "enumerant" : "field";
    // First look for an item that has kept its name but changed its number.
    for (const auto spell : {WithGroups, WithoutGroups}) {
      const auto has = [spell](const Declaration& in, unsigned number, const Item& item) {
        return in.items.contains(number) && spell(in.items.at(number).name) == spell(item.name);
      };
      std::map<std::string, unsigned>
          numbers;  // The numbers in `b` of names that have moved or are new.
      for (const auto& [number, item] : b.items) {
        if (!has(a, number, item)) numbers.emplace(spell(item.name), number);
      }
      for (const auto& [number, item] : a.items) {
        const auto at = numbers.find(spell(item.name));
        if (at == numbers.end() || has(b, number, item)) continue;
        // A new field of another group may have the same name.
        if (!(a.items.contains(at->second) && b.items.contains(number)) &&
            !IsSameName(item.name, b.items.at(at->second).name))
          continue;
        return Conflict("`", item.name, "` is ", what, " ", number, " of ", b.name, " in ",
                        sides_.older, " and ", what, " ", at->second, " in ", sides_.newer);
      }
    }
    Declaration out = b;
    out.items.insert(a.items.begin(), a.items.end());
    for (auto& [number, item] : out.items) {
      if (!a.items.contains(number)) {
        item = CopyItem(item, newer_);
      } else if (!b.items.contains(number)) {
        item = CopyItem(item, older_);
        item.dropped = true;
      } else {
        const auto where = absl::StrCat(what, " ", number, " of ", b.name);
        const Item& old = a.items.at(number);
        // If a program in between has dropped the field, a new name means a new field.
        const bool may_differ =
            b.kind != 'i' && !old.dropped && (!older_.declares_renames || IsBox(a) || IsBox(b));
        if (!may_differ && !ShareName(old, item)) return OtherName(old, item, where);
        if (auto s = MergeItems(old, item, where); !s.ok()) return s;
      }
    }
    return out;
  }

  // The item may be a new one, which would get the values or the stored calls of the old one.
  absl::Status OtherName(const Item& old, const Item& item, const std::string& where) const {
    return Conflict(where, " is `", old.name, "` in ", sides_.older, " and `", item.name, "` in ",
                    sides_.newer, ". If it still means the same, write $Troupe.renamed(\"",
                    old.name, "\") after it");
  }

  absl::Status MergeItems(const Item& old, Item& item, const std::string& where) {
    // The merged outline keeps all names, so that an update can be taken back.
    item.other_names.insert(old.other_names.begin(), old.other_names.end());
    if (!IsSameName(old.name, item.name)) item.other_names.insert(old.name);
    item.other_names.erase(item.name);
    const auto differs = [&](const char* how) {
      return Conflict("`", item.name, "`, ", where, ", ", how, InBoth());
    };
    if (!origin_.is_within_built_in) origin_.field = absl::StrCat("`", item.name, "`, ", where);
    if (old.types.size() != item.types.size()) return differs("has another type");
    for (size_t i = 0; i < item.types.size(); ++i) {
      item.types[i] = MergeTypes(old.types[i], item.types[i]);
      if (item.types[i].empty()) return differs("has another type");
    }
    if (old.value != item.value) return differs("has another default value");
    if (WithoutFirstMembers(old.place) != WithoutFirstMembers(item.place))
      return differs("has another place among the unions");
    // The longer place also says which union the field has been moved into.
    if (std::pair(old.place.size(), old.place) > std::pair(item.place.size(), item.place))
      item.place = old.place;
    return absl::OkStatus();
  }

  const OutlineParts older_, newer_;
  const OutlineSides& sides_;
  OutlineParts merged_;
  // For each declaration of `merged_`, the older and the newer declaration that it is made from.
  std::vector<Pair> pairs_;
  std::vector<Origin> origins_;  // One for each pair.
  Origin origin_;                // For the pairs that are found next.
  std::map<Pair, size_t> indexes_;
};

}  // namespace

OutlineParts OutlineParts::Parse(std::string_view text) {
  OutlineParts out;
  const auto is_type = [](const std::string& type) { return type.size() <= kTextBytesMax; };
  Item* last = nullptr;  // The item of the line before.
  for (const auto line : absl::StrSplit(absl::string_view(text.data(), text.size()), '\n')) {
    Item* const item = std::exchange(last, nullptr);
    const std::vector<std::string> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
    unsigned number = 0;
    if (words.size() >= 3 && words[0] == "r" && is_type(words[1])) {
      out.roots[absl::StrJoin(words.begin() + 2, words.end(), " ")] = words[1];
    } else if (words.size() >= 3 && (words[0] == "m" || words[0] == "x")) {
      out.maps[absl::StrJoin(words.begin() + 2, words.end(), " ")] = {words[1], words[0] == "x"};
    } else if (words.size() == 1 && words[0] == "k") {
      out.declares_renames = true;
    } else if (words.size() == 2 && words[0] == "n" && item != nullptr) {
      for (const auto name : absl::StrSplit(words[1], ',', absl::SkipEmpty())) {
        if (item->other_names.size() < kOtherNamesMax) item->other_names.emplace(name);
      }
    } else if (uint64_t id = 0;
               words.size() == 2 && words[0] == "j" && absl::SimpleAtoi(words[1], &id)) {
      out.indexes.insert(id);
    } else if (words.size() == 2 && words[0] == "v" && absl::SimpleAtoi(words[1], &number)) {
      out.version = number;
    } else if (words.size() == 2 && (words[0] == "s" || words[0] == "e" || words[0] == "i")) {
      out.declarations.push_back({words[0][0], words[1]});
    } else if (words.size() == 6 && (words[0] == "f" || words[0] == "d") && is_type(words[3]) &&
               !out.declarations.empty() && absl::SimpleAtoi(words[1], &number)) {
      last = &out.declarations.back().items[number];
      *last = {words[2], absl::StrSplit(words[3], ',', absl::SkipEmpty()), words[4], words[5],
               words[0] == "d"};
    }
  }
  return out;
}

std::string OutlineParts::ToText() const {
  std::string out = version == 0 ? "" : absl::StrCat("v ", version, "\n");
  if (declares_renames) out += "k\n";
  for (const uint64_t id : indexes) absl::StrAppend(&out, "j ", id, "\n");
  for (const auto& [name, map] : maps)
    absl::StrAppend(&out, map.dropped ? "x " : "m ", map.code, " ", name, "\n");
  for (const auto& [use, type] : roots) absl::StrAppend(&out, "r ", type, " ", use, "\n");
  for (const Declaration& declaration : declarations) {
    absl::StrAppend(&out, std::string(1, declaration.kind), " ", declaration.name, "\n");
    for (const auto& [number, item] : declaration.items) {
      const std::string types = item.types.empty() ? "," : absl::StrJoin(item.types, ",");
      absl::StrAppend(&out, item.dropped ? "d " : "f ", number, " ", item.name, " ", types, " ",
                      item.place, " ", item.value, "\n");
      if (!item.other_names.empty())
        absl::StrAppend(&out, "n ", absl::StrJoin(item.other_names, ","), "\n");
    }
  }
  return out;
}

const OutlineParts::Declaration* OutlineParts::Find(const std::string& type) const {
  size_t index = 0;
  const bool found = type.starts_with('#') && absl::SimpleAtoi(type.substr(1), &index);
  return found && index < declarations.size() ? &declarations[index] : nullptr;
}

uint32_t OutlineParts::CountFields(std::vector<std::string> types) const {
  uint32_t count = 0;
  for (std::set<const Declaration*> seen; !types.empty();) {
    std::string type = std::move(types.back());
    types.pop_back();
    const Declaration* found = Find(type.erase(0, type.find_first_not_of('*')));
    if (found == nullptr || found->kind != 's' || !seen.insert(found).second) continue;
    for (const auto& [number, item] : found->items) {
      ++count;
      types.insert(types.end(), item.types.begin(), item.types.end());
    }
  }
  return count;
}

uint64_t RankOf(std::string_view outline) {
  const OutlineParts parts = OutlineParts::Parse(outline);
  uint64_t rank = uint64_t{parts.version} << 32;
  std::vector<std::string> deeper;
  for (const auto& [use, type] : parts.roots) {
    if (use.starts_with(OutlineParts::kById)) continue;  // It is kept byte for byte.
    const OutlineParts::Declaration* root = parts.Find(type);
    if (use != "state" || root == nullptr) {
      deeper.push_back(type);  // An interface adds nothing.
      continue;
    }
    for (const auto& [number, item] : root->items) {
      rank += item.place.find('/') != item.place.npos;
      deeper.insert(deeper.end(), item.types.begin(), item.types.end());
    }
  }
  return rank + parts.CountFields(std::move(deeper));
}

absl::StatusOr<std::string> MergeOutlines(std::string_view older, std::string_view newer,
                                          const OutlineSides& sides) {
  if (older == newer || older.empty()) return std::string(newer);
  if (newer.empty()) return std::string(older);
  return OutlineMerge(older, newer, sides).Run();
}

}  // namespace troupe
