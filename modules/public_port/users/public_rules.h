// PublicRules: what users, also anonymous ones, may do at a public port.
//
// Pure and immutable. Errors: InvalidArgument.
#pragma once

#include "troupe/permissions/rules.h"

namespace troupe {

struct PublicRules {
  Rules of_users;  // Includes those of anonymous users.
  Rules of_anonymous;

  static absl::StatusOr<PublicRules> Of(std::vector<std::string> allow,
                                        const std::vector<std::string>& anonymous,
                                        const RuleNames& names);
  static absl::StatusOr<PublicRules> OfToml(const std::string& text, const RuleNames& names);
};

}  // namespace troupe
