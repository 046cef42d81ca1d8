#include "troupe/testing/difference.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"

namespace troupe::testing {
namespace {

constexpr char kNothing[] = "nothing";
constexpr size_t kChangesShownMax = 12;

// Returns the place of the first `separator` that is outside of all quotes and brackets.
size_t FindOutside(std::string_view text, std::string_view separator) {
  int depth = 0;
  bool quoted = false;
  for (size_t i = 0; i < text.size(); ++i) {
    if (quoted && text[i] == '\\') {
      ++i;
    } else if (text[i] == '"') {
      quoted = !quoted;
    } else if (!quoted) {
      if (depth == 0 && text.substr(i).starts_with(separator)) return i;
      depth += (std::string_view("([{").find(text[i]) != text.npos) -
               (std::string_view(")]}").find(text[i]) != text.npos);
    }
  }
  return text.npos;
}

// Returns the bracket with which a struct, list, map or set opens, and else zero.
char BracketOf(std::string_view text) {
  for (const std::string_view pair : {"()", "[]", "{}"}) {
    if (text.size() >= 2 && text.front() == pair[0] && text.back() == pair[1]) return pair[0];
  }
  return 0;
}

std::vector<std::string_view> PartsOf(std::string_view text) {
  std::vector<std::string_view> parts;
  for (text = text.substr(1, text.size() - 2); !text.empty();) {
    const size_t end = std::min(FindOutside(text, ", "), text.size());
    parts.push_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 2, text.size()));
  }
  return parts;
}

class Comparison {
 public:
  // An empty text stands for a value that is missing.
  void Compare(const std::string& path, std::string_view one, std::string_view other) {
    if (one == other) return;
    const char bracket = BracketOf(one) == BracketOf(other) ? BracketOf(one) : 0;
    if (bracket == '[') return CompareItems(path, PartsOf(one), PartsOf(other));
    if (bracket != 0 && CompareNamed(path, bracket, one, other)) return;
    found.push_back({path, std::string(one.empty() ? kNothing : one),
                     std::string(other.empty() ? kNothing : other)});
  }

  std::vector<FieldDifference> found;

 private:
  // Equal items at the end are left out first, so that one insertion is one difference.
  void CompareItems(const std::string& path, std::vector<std::string_view> ones,
                    std::vector<std::string_view> others) {
    const size_t first = std::ranges::mismatch(ones, others).in1 - ones.begin();
    while (std::min(ones.size(), others.size()) > first && ones.back() == others.back()) {
      ones.pop_back();
      others.pop_back();
    }
    ones.resize(std::max(ones.size(), others.size()));
    others.resize(ones.size());
    for (size_t i = first; i < ones.size(); ++i)
      Compare(absl::StrCat(path, "[", i, "]"), ones[i], others[i]);
  }

  // Compares the fields of structs, the entries of maps or the members of sets. Returns false for a
  // struct of which only the size is known.
  bool CompareNamed(const std::string& path, char bracket, std::string_view one,
                    std::string_view other) {
    const bool is_struct = bracket == '(';
    const std::string_view separator = is_struct ? " = " : ": ";
    std::vector<std::string> names;
    std::map<std::string, std::string_view[2]> values;
    for (const int side : {0, 1}) {
      for (const std::string_view part : PartsOf(side == 0 ? one : other)) {
        const size_t at = FindOutside(part, separator);
        if (is_struct && at == part.npos) return false;
        const std::string name(part.substr(0, at));
        if (!values.contains(name)) names.push_back(name);
        values[name][side] = at == part.npos ? "present" : part.substr(at + separator.size());
      }
    }
    for (const std::string& name : names) {
      auto [first, second] = values[name];
      if (!is_struct) {
        Compare(absl::StrCat(path, "[", name, "]"), first, second);
        continue;
      }
      // A text, list or map that was never written is an empty one.
      if (first.empty()) first = EmptyLike(second);
      if (second.empty()) second = EmptyLike(first);
      Compare(absl::StrCat(path, path.empty() ? "" : ".", name), first, second);
    }
    return true;
  }

  static std::string_view EmptyLike(std::string_view value) {
    if (value == "\"\"") return value;
    return BracketOf(value) == '[' ? "[]" : BracketOf(value) == '{' ? "{}" : "";
  }
};

}  // namespace

std::vector<FieldDifference> DifferingFields(std::string_view one, std::string_view other) {
  Comparison comparison;
  comparison.Compare("", one, other);
  return std::move(comparison.found);
}

std::string DescribeChanges(std::string_view before, std::string_view after) {
  const auto fields = DifferingFields(before, after);
  std::string text;
  for (size_t i = 0; i < std::min(fields.size(), kChangesShownMax); ++i) {
    const auto& [path, one, other] = fields[i];
    absl::StrAppend(&text, i == 0 ? "" : ", ", path, path.empty() ? "" : ": ", one, " -> ", other);
  }
  if (fields.size() > kChangesShownMax)
    absl::StrAppend(&text, ", and ", fields.size() - kChangesShownMax, " more");
  return text;
}

}  // namespace troupe::testing
