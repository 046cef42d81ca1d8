#include "troupe/actors/channels/principal.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/channels/answer_quotas.h"
#include "troupe/actors/credentials.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {

Id128 PrincipalOf(const CallHeader& call) {
  if (call.metadata.empty()) return {};
  std::string text;
  const std::string_view name = call.metadata.Find(kPrincipalName);
  const CallMetadata credentials =
      name.empty() ? Credentials(call.metadata).With(kUserIssuer, call.metadata.Find(kUserIssuer))
                   : CallMetadata{{kPrincipalName, name}};
  for (const auto& [key, value] : credentials.entries()) {
    if (key != kPublishedByClient) absl::StrAppend(&text, key, "=", value.size(), ":", value);
  }
  if (text.empty()) return {};
  return HashedId(text);
}

uint64_t AccountOf(const CallHeader& call) {
  const std::string_view address = call.metadata.Find(kCallerAddress);
  const bool is_anonymous = !address.empty() && PublicOwnerOf(call.metadata) == address;
  return is_anonymous ? HashedId(address).lo | AnswerQuotas::kAnonymousBit
                      : PrincipalOf(call).lo & ~AnswerQuotas::kAnonymousBit;
}

Id128 NameOfKey(const Id128& key, const CallHeader& call) {
  const Id128 principal = PrincipalOf(call);
  return DerivedId(key, call.actor, principal.lo, 0, principal.hi);
}

}  // namespace troupe
