#include "troupe/json/service_names.h"

#include <algorithm>
#include <optional>
#include <set>

#include "absl/strings/ascii.h"
#include "troupe/actors/names/renamed.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

// The ids in troupe.capnp.
constexpr uint64_t kJsonNameAnnotation = 0xd3b8e61f7a4c902a;
constexpr uint64_t kSnakeCaseAnnotation = 0xd3b8e61f7a4c902b;

std::optional<std::string_view> GivenJsonName(JsonAnnotations annotations) {
  for (const auto annotation : annotations) {
    if (annotation.getId() == kJsonNameAnnotation) return annotation.getValue().getText().cStr();
  }
  return std::nullopt;
}

// "returnURL" and "returnUrl" both become "return_url".
std::string SnakeCaseOf(std::string_view name) {
  std::string out;
  for (size_t i = 0; i < name.size(); ++i) {
    if (i > 0 && absl::ascii_isupper(name[i]) && !absl::ascii_isupper(name[i - 1])) out += '_';
    out += absl::ascii_tolower(name[i]);
  }
  return out;
}

bool IsSpellingOf(std::string_view sent, std::string_view name) {
  const auto plain = [](char c) { return c == '-' ? '_' : absl::ascii_tolower(c); };
  if (sent.size() <= name.size()) return std::ranges::equal(sent, name, {}, plain, plain);
  return std::ranges::equal(sent, SnakeCaseOf(name), {}, plain, plain);
}

}  // namespace

NameStyle StyleWithin(JsonAnnotations of_struct, NameStyle outer) {
  for (const auto annotation : of_struct) {
    if (annotation.getId() == kSnakeCaseAnnotation) return NameStyle::kSnakeCase;
  }
  return outer;
}

std::string NameForService(std::string_view name, JsonAnnotations annotations, NameStyle style) {
  if (const auto given = GivenJsonName(annotations)) return std::string(*given);
  // A new name in the schema changes nothing for the service.
  const std::set<std::string> former = FormerNames(annotations);
  if (former.size() > 1) {
    Throw(Failed(std::string(name) +
                 " was renamed more than once: say by $Troupe.jsonName what the service calls it"));
  }
  if (!former.empty()) name = *former.begin();
  return style == NameStyle::kSnakeCase ? SnakeCaseOf(name) : std::string(name);
}

bool IsNameOfService(std::string_view sent, std::string_view name, JsonAnnotations annotations) {
  if (const auto given = GivenJsonName(annotations)) return sent == *given;
  if (IsSpellingOf(sent, name)) return true;
  return std::ranges::any_of(FormerNames(annotations), [sent](const std::string& former) {
    return IsSpellingOf(sent, former);
  });
}

}  // namespace troupe
