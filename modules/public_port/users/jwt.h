// VerifyJwt(): checks a JSON Web Token. cjose checks its signature.
//
// Pure and thread-safe. Takes up to milliseconds. Sources: RFC 7519 and RFC 8725.
#pragma once

#include "troupe/public_port/users.h"
#include "troupe/public_port/users/jwt_keys.h"
#include "troupe/public_port/users/known_user.h"

namespace troupe {

bool LooksLikeJwt(std::string_view token);

// Errors, which quote nothing of the token: NotFound if no key has its `kid`, else Unauthenticated.
absl::StatusOr<KnownUser> VerifyJwt(const std::string& token, const JwtKeys& keys,
                                    const JwtOptions& options, absl::Time now);

}  // namespace troupe
