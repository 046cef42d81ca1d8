#include "troupe/public_port/users/users_settings.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/actors/program/settings.h"
#include "troupe/public_port/users/node_users.h"

namespace troupe {
namespace {

bool IsLeeway(const std::string& text) {
  double seconds = 0;
  return absl::SimpleAtod(text, &seconds) && seconds >= 0 && seconds <= 3600;
}

}  // namespace

void AddUsersSettings(std::vector<SettingInfo>& table, const UsersOptions& options) {
  using enum SettingKind;
  table.push_back({"public-rules", kText, "FILE", "", "the path of a TOML file of rules",
                   "What users may do at the public port. Replaces the program's rules."});
  table.push_back({"public-jwt-keys", kText, "FILE|URL", "", "a path or an https address",
                   "The public keys that check the tokens of users, as JWKS or PEM."});
  table.push_back({"public-jwt-secret-file", kText, "FILE", "", "the path of a file of secrets",
                   "Shared secrets instead of public keys, one in each line."});
  table.push_back(
      {"public-jwt-issuer", kText, "TEXT", "", "a text", "The `iss` that tokens need."});
  table.push_back(
      {"public-jwt-audience", kText, "TEXT", "", "a text", "The `aud` that tokens need."});
  table.push_back({"public-jwt-user", kText, "CLAIM", "", "the name of a claim",
                   "The claim that names the user, if it is not `sub`."});
  table.push_back({"public-jwt-leeway", kNumber, "SECONDS",
                   absl::StrCat(absl::ToDoubleSeconds(options.jwt.leeway)), "0 to 3600 seconds",
                   "How far the clock of the tokens' issuer may differ from the cluster's.",
                   IsLeeway});
  table.push_back(
      {"public-claims", kList, "CLAIM,...", "", "names of claims, or NAME=VALUE",
       "The claims that methods can see. NAME=VALUE passes on one item of a long list."});
}

absl::Status ConfigureUsers(const Settings& settings, const Registry& registry,
                            UsersOptions& options) {
  const auto take = [&settings](const char* name, std::string& option) {
    if (!settings.Text(name).empty()) option = settings.Text(name);
  };
  JwtOptions& jwt = options.jwt;
  // Keys from a setting replace those of the program, whatever their kind is.
  if (!settings.Text("public-jwt-keys").empty() || !settings.Text("public-jwt-secret-file").empty())
    jwt.keys = jwt.secret = jwt.secret_file = jwt.secret_variable = "";
  take("public-rules", options.rules_file);
  take("public-jwt-keys", jwt.keys);
  take("public-jwt-secret-file", jwt.secret_file);
  take("public-jwt-issuer", jwt.issuer);
  take("public-jwt-audience", jwt.audience);
  take("public-jwt-user", jwt.user_claim);
  jwt.leeway = absl::Seconds(settings.Number("public-jwt-leeway"));
  if (const std::string& claims = settings.Text("public-claims"); !claims.empty())
    options.passed_claims = absl::StrSplit(claims, ',');
  // The node's own registry will lack the types of other roles.
  const RuleNames names = RuleNames::Of(registry);
  options.types.insert(options.types.end(), names.types.begin(), names.types.end());
  const absl::Status checked = NodeUsers::Check(registry, options);
  return absl::Status(checked.code(), absl::StrCat("public port: ", checked.message()));
}

}  // namespace troupe
