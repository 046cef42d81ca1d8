// The settings --public-rules, --public-claims and --public-jwt-*.
#pragma once

#include <vector>

#include "troupe/actors/module.h"
#include "troupe/public_port/users.h"

namespace troupe {

void AddUsersSettings(std::vector<SettingInfo>& table, const UsersOptions& options);
// Lets the settings override the program's options, and checks rules and keys.
absl::Status ConfigureUsers(const Settings& settings, const Registry& registry,
                            UsersOptions& options);

}  // namespace troupe
