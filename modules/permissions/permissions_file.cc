// PermissionsFile: reads the setting `permissions` (authorization.h).
#include <map>
#include <memory>

#include "absl/strings/str_cat.h"
#include "troupe/actors/node.h"
#include "troupe/actors/program/settings.h"
#include "troupe/permissions/authorization.h"
#include "troupe/runtime/read_file.h"

namespace troupe {

void PermissionsFile::AddSettings(std::vector<SettingInfo>& table, SettingSources&) const {
  table.push_back({"permissions", SettingKind::kText, "FILE", "",
                   "the path of a TOML file of permissions",
                   "The node refuses calls without a token that allows them. Anybody who can read "
                   "the network traffic can copy the tokens."});
}

absl::Status PermissionsFile::Configure(const Settings& settings, ProgramSetup& setup) {
  const auto bad = [](const absl::Status& status) {
    return absl::InvalidArgumentError(absl::StrCat(status.message(), " (setting permissions)"));
  };
  const std::string& path = settings.Text("permissions");
  if (path.empty()) return absl::OkStatus();
  auto file = ReadFile(path);
  if (!file.ok()) return bad(file.status());
  auto parsed = Permissions::Parse(*file, path);
  if (!parsed.ok()) return bad(parsed.status());
  std::multimap<std::string, uint64_t> types;
  for (const auto& [id, type] : setup.registry.types()) types.emplace(type.name, id);
  if (auto named = parsed->CheckNames(types); !named.ok()) return bad(named);
  const auto rules = std::make_shared<const Permissions>(*parsed);
  // Without certificates, the node cannot know who sends an operator command, so every client may
  // send one.
  if (!settings.Text("certs").empty()) {
    setup.node.membership.why_no_operator = [rules](const std::string& certificate) {
      return rules->WhyNoOperator(certificate);
    };
    setup.node.why_not_allowed = [rules](const std::string& certificate, const std::string& type,
                                         const std::string& method) {
      return rules->WhyNot({.certificate = certificate}, type, method);
    };
  } else {
    setup.node.why_no_state = [rules](const CallMetadata& caller, const HostedType& type) {
      return rules->WhyNot({.token = caller.Find(kAuthorization)}, type.name, "the state", type.id);
    };
  }
  setup.registry.Intercept(std::make_shared<Authorization>(*std::move(parsed)),
                           Registry::Place::kOutermost);
  return absl::OkStatus();
}

}  // namespace troupe
