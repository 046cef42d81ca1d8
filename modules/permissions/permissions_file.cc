// PermissionsFile: reads the setting `permissions`, and each later version of its file
// (authorization.h).
#include <memory>

#include "absl/strings/str_cat.h"
#include "troupe/actors/program/settings.h"
#include "troupe/permissions/authorization.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/read_file.h"

namespace troupe {

void PermissionsFile::AddSettings(std::vector<SettingInfo>& table, SettingSources&) const {
  table.push_back({"permissions", SettingKind::kText, "FILE", "",
                   "the path of a TOML file of permissions",
                   "The node refuses calls without a token that allows them. Anybody who can read "
                   "the network traffic can copy the tokens."});
}

absl::Status PermissionsFile::Configure(const Settings& settings, ProgramSetup& setup) {
  path_ = settings.Text("permissions");
  if (path_.empty()) return absl::OkStatus();
  names_ = RuleNames::Of(setup.registry, {"$list", "$erase", "$lock", "$patch", "Blobs.get",
                                          "Blobs.put", "Blobs.erase"});
  operators_ = settings.Text("certs").empty() ? Operators::kAll : Operators::kNamed;
  const auto file = ReadFile(path_);
  const absl::Status taken = file.ok() ? Take(first_text_ = *file) : file.status();
  if (taken.ok()) return taken;
  const std::string why = absl::StrCat(taken.message(), " (setting permissions)");
  // A file is empty while it is being copied.
  const bool may_pass = file.ok() ? file->empty() : absl::IsUnavailable(taken);
  return may_pass ? absl::UnavailableError(why) : absl::InvalidArgumentError(why);
}

absl::Status PermissionsFile::Take(const std::string& text) const {
  try {
    Replace(Permissions::Parse(text, path_, names_));
  } catch (const Error& error) {
    return absl::InvalidArgumentError(error.what());
  }
  return absl::OkStatus();
}

std::unique_ptr<NodeExtension> PermissionsFile::Extend(NodeSelf& node) const {
  if (path_.empty()) return nullptr;
  Host& host = node.machine().control();
  const auto warn = [this, &host] {
    const auto now = permissions_.Get();
    for (const std::string& rule : now->unknown())
      host.log().Warning("a permission has no effect on this node", {{"why", rule}});
  };
  warn();
  if (operators_ == Operators::kAll) {
    host.log().Warning(
        "without --certs, the permissions only guard calls: whoever reaches this port can read all "
        "state by `troupe backup` or `troupe sql`, or join as a node");
  }
  return std::make_unique<WatchedFile>(host, "permissions", path_, first_text_,
                                       [this, warn](const std::string& text) {
                                         const absl::Status taken = Take(text);
                                         if (taken.ok()) warn();
                                         return taken;
                                       });
}

}  // namespace troupe
