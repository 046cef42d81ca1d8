#include "troupe/json/service_names.h"

#include <set>

#include "absl/strings/ascii.h"
#include "troupe/actors/names/renamed.h"

namespace troupe {
namespace {

// The ids in troupe.capnp.
constexpr uint64_t kJsonNameAnnotation = 0xd3b8e61f7a4c902a;
constexpr uint64_t kSnakeCaseAnnotation = 0xd3b8e61f7a4c902b;

// "returnURL" and "returnUrl" both become "return_url".
std::string SnakeCaseOf(std::string_view name) {
  std::string out;
  for (size_t i = 0; i < name.size(); ++i) {
    if (i > 0 && absl::ascii_isupper(name[i]) && !absl::ascii_isupper(name[i - 1])) out += '_';
    out += absl::ascii_tolower(name[i]);
  }
  return out;
}

}  // namespace

bool HasSnakeCase(JsonAnnotations of_struct) {
  for (const auto annotation : of_struct) {
    if (annotation.getId() == kSnakeCaseAnnotation) return true;
  }
  return false;
}

std::optional<std::string_view> GivenJsonName(JsonAnnotations annotations) {
  for (const auto annotation : annotations) {
    if (annotation.getId() == kJsonNameAnnotation) return annotation.getValue().getText().cStr();
  }
  return std::nullopt;
}

bool HasNameForService(JsonAnnotations annotations) {
  return GivenJsonName(annotations) || FormerNames(annotations).size() <= 1;
}

std::string NameForService(std::string_view name, JsonAnnotations annotations, NameStyle style) {
  if (const auto given = GivenJsonName(annotations)) return std::string(*given);
  // A new name in the schema changes nothing for the service.
  const std::set<std::string> former = FormerNames(annotations);
  if (!former.empty()) name = *former.begin();
  return style == NameStyle::kSnakeCase ? SnakeCaseOf(name) : std::string(name);
}

std::vector<std::string> FoldedSpellings(std::string_view name, JsonAnnotations annotations) {
  std::set<std::string> names = FormerNames(annotations);
  names.emplace(name);
  std::vector<std::string> out;
  for (const std::string& one : names) {
    out.push_back(Folded(one));
    out.push_back(Folded(SnakeCaseOf(one)));
  }
  return out;
}

std::string Folded(std::string_view name) {
  std::string out(name);
  for (char& c : out) c = c == '-' ? '_' : absl::ascii_tolower(c);
  return out;
}

}  // namespace troupe
