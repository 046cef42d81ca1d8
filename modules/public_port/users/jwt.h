// VerifyJwt(): checks a JSON Web Token, and finds its user and claims.
//
// A token is three parts in base64url with dots between them: a header that names the algorithm and
// the key, the claims, and a signature of the first two. The claims are read only after a key
// (jwt_keys.h) has confirmed the signature. jwt.cc also has SignToken() of users.h.
//
// Pure and thread-safe. Takes up to milliseconds. Sources: RFC 7515, 7519 and 8725.
#pragma once

#include "troupe/public_port/users.h"
#include "troupe/public_port/users/jwt_keys.h"
#include "troupe/public_port/users/known_user.h"

namespace troupe {

// Tells a JWT from a token for the program's own function, such as a session id.
bool LooksLikeJwt(std::string_view token);

// `now` is the time of day. Errors, which quote nothing of the token: NotFound if none of the keys
// has signed it, so that newer keys might help. Otherwise Unauthenticated.
absl::StatusOr<KnownUser> VerifyJwt(const std::string& token, const JwtKeys& keys,
                                    const JwtOptions& options, absl::Time now);

}  // namespace troupe
