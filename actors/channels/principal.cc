#include "troupe/actors/channels/principal.h"

#include <charconv>

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/anonymous_group.h"
#include "troupe/actors/credentials.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {

Id128 PrincipalOf(const CallHeader& call) {
  if (call.metadata.empty()) return {};
  std::string text;
  const CallMetadata credentials = Credentials(call.metadata);
  for (const auto& [name, value] : credentials.entries()) {
    if (name != kPublishedByClient) absl::StrAppend(&text, name, "=", value.size(), ":", value);
  }
  if (text.empty()) return {};
  return HashedId(text);
}

uint64_t AccountOf(const CallHeader& call) {
  uint64_t group = 0;
  const std::string_view text = call.metadata.Find(kAnonymousGroup);
  if (!text.empty()) std::from_chars(text.data(), text.data() + text.size(), group);
  return PrincipalOf(call).lo + group;
}

Id128 NameOfKey(const Id128& key, const CallHeader& call) {
  const Id128 principal = PrincipalOf(call);
  return DerivedId(key, call.actor, principal.lo, 0, principal.hi);
}

}  // namespace troupe
