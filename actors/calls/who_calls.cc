#include "troupe/actors/who_calls.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/credentials.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr std::string_view kUserPrefix = "user:";
// The claims of a user must leave room for the other metadata of a call.
constexpr size_t kPassedClaimsBytesMax = kCallMetadataBytesMax * 3 / 4;

}  // namespace

const std::string& CallerInfo::name() const {
  if (!user.empty()) return user;
  return principal.empty() ? certificate : principal;
}

bool CallerInfo::HasClaim(std::string_view name, std::string_view value) const {
  const auto [begin, end] = claims.equal_range(name);
  return std::any_of(begin, end, [value](const auto& claim) { return claim.second == value; });
}

CallerInfo WhoCalls(const CallMetadata& metadata) {
  CallerInfo out;
  out.certificate = metadata.Find(kCertificate);
  out.principal = metadata.Find(kPrincipalName);
  const std::string_view user = metadata.Find(kUser);
  out.is_public = !user.empty();
  out.address = metadata.Find(kCallerAddress);
  if (!user.starts_with(kUserPrefix)) return out;
  out.user = user.substr(kUserPrefix.size());
  // Each claim is two escaped lines, its name and its value: see MetadataOfUser().
  const std::vector<std::string> lines =
      absl::StrSplit(std::string(metadata.Find(kUserClaims)), '\n');
  for (size_t i = 0; i + 1 < lines.size(); i += 2) {
    std::string name, value;
    if (absl::CUnescape(lines[i], &name) && absl::CUnescape(lines[i + 1], &value))
      out.claims.emplace(std::move(name), std::move(value));
  }
  return out;
}

CallerInfo WhoCalls(const ActorContext& context) {
  const CallMetadata metadata = context.Metadata();
  CallerInfo out = WhoCalls(metadata);
  out.is_direct = !metadata.Find(kDirectCaller).empty();
  return out;
}

CallMetadata MetadataOfUser(std::string_view name, const Claims& claims) {
  if (name.empty()) return {{kUser, "anonymous"}};
  std::string lines;
  for (const auto& [claim, value] : claims)
    absl::StrAppend(&lines, absl::Utf8SafeCEscape(claim), "\n", absl::Utf8SafeCEscape(value), "\n");
  if (lines.size() > kPassedClaimsBytesMax) {
    Throw(Failed(absl::StrCat(
        "the claims to pass on have ", lines.size(), " bytes, expected at most ",
        kPassedClaimsBytesMax,
        ": name only the values that methods need, as in --public-claims groups=admin")));
  }
  return CallMetadata().With(kUser, std::string(kUserPrefix).append(name)).With(kUserClaims, lines);
}

}  // namespace troupe
