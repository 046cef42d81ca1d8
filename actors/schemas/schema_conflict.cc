// FindConflict(): compares the outlines of two schemas. The format of an outline is described in
// schema_outline.cc.
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/actors/schemas/schema_outline.h"

namespace troupe {
namespace {

struct Item {  // A method, field or enumerant.
  std::string name;
  std::vector<std::string> types;  // The field's type, or a method's parameters and results.
};
struct Declaration {  // An interface, struct or enum.
  std::string name;
  const char* of = "field";
  std::map<unsigned, Item> items;

  std::optional<unsigned> Find(const std::string& wanted) const {
    for (const auto& [number, item] : items) {
      if (item.name == wanted) return number;
    }
    return std::nullopt;
  }
};
using Declarations =
    std::map<std::string, Declaration>;  // The key is the kind and the id: "m9c41", "s20fe".

Declarations Read(std::string_view text) {
  Declarations out;
  Declaration* fields = nullptr;
  const std::vector<std::string> lines =
      absl::StrSplit(absl::string_view(text.data(), text.size()), '\n');
  for (const auto& line : lines) {
    const std::vector<std::string> words = absl::StrSplit(line, ' ');
    unsigned number = 0;
    if (words[0] == "m" && words.size() == 7 && absl::SimpleAtoi(words[2], &number)) {
      Declaration& declaration = out["m" + words[1]];
      declaration.name = words[6];
      declaration.of = "method";
      declaration.items[number] = {words[3], {"s" + words[4], "s" + words[5]}};
    } else if ((words[0] == "s" || words[0] == "e") && words.size() == 3) {
      fields = &out[words[0] + words[1]];
      fields->name = words[2];
      if (words[0] == "e") fields->of = "enumerant";
    } else if (words[0] == "f" && words.size() == 4 && fields != nullptr &&
               absl::SimpleAtoi(words[1], &number)) {
      fields->items[number] = {words[2], {words[3]}};
    }
  }
  return out;
}

class Comparison {
 public:
  Comparison(const Declarations& one, const Declarations& other, const Sides& sides)
      : one_(one), other_(other), sides_(sides) {}

  std::string Run() {
    for (const bool methods : {true, false}) {  // Methods first: their conflicts are the clearest.
      for (const auto& [key, declaration] : one_) {
        if ((key[0] == 'm') == methods && other_.contains(key)) Compare(key, key);
      }
    }
    return std::move(conflict_);
  }

 private:
  // Compares two types that are used at the same place in the two outlines. `a` is from the first
  // outline, `b` from the second.
  void Compare(const std::string& a, const std::string& b) {
    if (!conflict_.empty() || !seen_.insert({a, b}).second) return;
    const auto x = one_.find(a), y = other_.find(b);
    if (x == one_.end() || y == other_.end()) return;  // Missing if a long outline was cut.
    const Declaration &mine = x->second, &theirs = y->second;
    for (const auto& [number, item] : mine.items) {
      const auto at = theirs.Find(item.name);
      if (at && *at != number) return Moved(mine, item.name, number, *at);
    }
    for (const auto& [number, item] : mine.items) {
      const auto same = theirs.items.find(number);
      if (same == theirs.items.end()) continue;
      if (mine.of == std::string_view("method") && !IsRenamed(item.name, same->second.name)) {
        conflict_ = absl::StrCat("method ", number, " of ", mine.name, " is `", item.name, "` in ",
                                 sides_.one, " and `", same->second.name, "` in ", sides_.other);
        return;
      }
      for (size_t i = 0; i < item.types.size(); ++i) {
        if (Fits(item.types[i], same->second.types[i])) continue;
        if (conflict_.empty()) {
          conflict_ = absl::StrCat("`", item.name, "`, field ", number, " of ", mine.name,
                                   ", has another type in ", sides_.one, " than in ", sides_.other);
        }
        return;
      }
    }
  }

  void Moved(const Declaration& declaration, const std::string& name, unsigned one,
             unsigned other) {
    conflict_ =
        absl::StrCat("`", name, "` is ", declaration.of, " ", one, " of ", declaration.name, " in ",
                     sides_.one, " and ", declaration.of, " ", other, " in ", sides_.other);
  }

  // Returns true if one name contains the other. Such a change is allowed, because obsolete methods
  // are often renamed, for example from "deposit" to "obsoleteDeposit".
  static bool IsRenamed(const std::string& a, const std::string& b) {
    const auto x = absl::AsciiStrToLower(a), y = absl::AsciiStrToLower(b);
    return x.find(y) != std::string::npos || y.find(x) != std::string::npos;
  }

  // Returns true if Cap'n Proto allows the change of type from `a` to `b`. Structs are compared by
  // their contents, not by their ids.
  bool Fits(const std::string& a, const std::string& b) {
    if ((a[0] == 's' && b[0] == 's') || (a[0] == 'e' && b[0] == 'e')) {
      Compare(a, b);
      return conflict_.empty();
    }
    if (a == b) return true;
    auto is_pointer = [](const std::string& type) {
      return type[0] == 's' || type == "any" || type == "capability" || type.starts_with("list:") ||
             type == kText || type == kData;
    };
    if (a == "any" || b == "any") return is_pointer(a) && is_pointer(b);
    const bool lists = a.starts_with("list:") && b.starts_with("list:");
    if (!lists) return (a == kText && b == kData) || (a == kData && b == kText);
    const auto x = a.substr(5), y = b.substr(5);
    return x[0] == 's' || y[0] == 's' ? (x[0] != y[0] || Fits(x, y)) : Fits(x, y);
  }

  static constexpr char kText[] = "12", kData[] = "13";  // Values of capnp::schema::Type::Which.

  const Declarations &one_, &other_;
  const Sides& sides_;
  std::set<std::pair<std::string, std::string>> seen_;
  std::string conflict_;
};

}  // namespace

std::string FindConflict(std::string_view one, std::string_view other, const Sides& sides) {
  const Declarations a = Read(one), b = Read(other);
  return Comparison(a, b, sides).Run();
}

}  // namespace troupe
