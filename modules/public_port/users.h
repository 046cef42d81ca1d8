// The users of a public port: how they prove who they are, and what they may do.
//
//   troupe::UsersOptions users;
//   users.allow = {"Cart/{user}", "read RoomEvents/* if Room.isMember"};
//   users.jwt.keys = "https://login.example.com/.well-known/jwks.json";
//
// docs/guide/public.md describes tokens, and modules/permissions/README.md the rules. A method
// learns its user from WhoCalls() (actors/who_calls.h).
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "capnp/schema.h"
#include "troupe/actors/who_calls.h"
#include "troupe/runtime/task.h"

namespace troupe {

class Host;

inline constexpr size_t kUserNameBytesMax = 255;        // As in OpenID Connect.
inline constexpr size_t kUserTokenBytesMax = 16 << 10;  // Entra lists up to 200 groups in a token.

struct User {
  std::string name;  // Empty for an anonymous user, who has no token.
  Claims claims = {};
  absl::Time expires = absl::InfiniteFuture();  // By the wall clock.
};

// What the program's function gets to find the user of a token.
struct LoginAttempt {
  std::string token;
  Host& host;
  kj::Own<CallOrigin> origin;

  // No rule judges the calls by this ref. Their methods see an anonymous user.
  template <typename Interface>
  RefOf<Interface> Get(std::string_view key) const {
    return Refer<Interface>(Share(origin), key, {.metadata = MetadataOfUser("")});
  }
};

struct JwtOptions {
  // Set one of these four. Files and addresses are read again without a restart.
  std::string keys = {};         // The https address of a JWKS, or a file with a JWKS or PEM keys.
  std::string secret = {};       // At least 32 random bytes.
  std::string secret_file = {};  // Has one secret in each line. The first one signs.
  // The environment variable that has the secret. If it has none, the public port does not open.
  std::string secret_variable = {};
  // The values of `iss` and `aud`. Keys from an address need both, because a provider signs the
  // tokens of other services, too. The audience "*" accepts any or none.
  std::string issuer = {};
  std::string audience = {};
  std::string user_claim = "sub";
  // How far the issuer's clock may differ from the cluster's. A token counts for so long before its
  // time `nbf`, and after its time `exp`.
  absl::Duration leeway = absl::Seconds(5);
};

struct UsersOptions {
  std::vector<std::string> allow = {};      // The rules for users.
  std::vector<std::string> anonymous = {};  // The rules for everybody, also without a token.
  std::string rules_file = {};              // A TOML file whose two lists replace these.
  // The types that rules may name, besides those that the program hosts or knows.
  std::vector<capnp::InterfaceSchema> types = {};

  JwtOptions jwt = {};
  // Returns the user of a token, or nothing if the token is bad. If `jwt` has keys, it gets only
  // tokens that are no JWTs. It runs on all workers at once, must not block, and has 5 seconds.
  std::function<Task<std::optional<User>>(const LoginAttempt&)> authenticate = nullptr;

  // The claims that methods see, up to 3 KiB in all. "roles" passes on all items of that claim, and
  // "groups=admin" only this one. Rules see all claims.
  std::vector<std::string> passed_claims = {};
  // How long an answer of `authenticate` is kept, and how often a rule asks its actor again while a
  // user reads or is present.
  absl::Duration recheck = absl::Seconds(10);
};

// Returns a JWT (HS256) that a port with these options accepts, for programs with their own login.
// Throws FAILED unless the options have a secret, and the user a name and a time of expiry. Reads
// `secret_file` each time. To be able to revoke the token (bans.h), give it a random claim `jti`.
std::string SignToken(const User& user, const JwtOptions& options);

}  // namespace troupe
