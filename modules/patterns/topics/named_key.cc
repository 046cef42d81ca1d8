#include "troupe/patterns/topics/named_key.h"

#include <charconv>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "kj/exception.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/rpc/status.h"

namespace troupe {

std::string NamedKey(std::string_view what, std::string_view name, uint64_t language) {
  if (name.empty() || name.size() > kNamedKeyNameMax) {
    Throw(Failed(absl::StrCat("the name of a ", std::string(what), " has ", name.size(),
                              " bytes, expected 1 to ", kNamedKeyNameMax)));
  }
  return UserKey(absl::StrCat(std::string(name), "@", absl::StrFormat("%016x", language)));
}

std::string_view NameInKey(std::string_view key) { return key.substr(0, key.rfind('@')); }

uint64_t LanguageInKey(std::string_view key) {
  uint64_t language = 0;
  if (const size_t at = key.rfind('@'); at != key.npos)
    std::from_chars(key.data() + at + 1, key.data() + key.size(), language, 16);
  return language;
}

}  // namespace troupe
