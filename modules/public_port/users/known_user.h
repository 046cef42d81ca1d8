// KnownUser: a user whose token has been checked, or an anonymous user. Immutable.
#pragma once

#include <memory>
#include <optional>

#include "troupe/actors/call_metadata.h"
#include "troupe/public_port/users.h"

namespace troupe {

struct KnownUser : User {
  CallMetadata metadata = {};                   // For each call of this user. Never empty.
  std::optional<size_t> signer = std::nullopt;  // The JwtKey::hash for a JWT.
  std::string address = {};                     // From which the user has shown the token.
  std::string issuer = {};                      // The claim `iss` of a JWT.

  bool is_anonymous() const { return name.empty(); }
};
using SharedUser = std::shared_ptr<const KnownUser>;

}  // namespace troupe
