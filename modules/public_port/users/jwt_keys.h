// JwtKeys: the keys that may have signed a user's token.
//
// Immutable and thread-safe. Errors: InvalidArgument. Source: RFC 7517.
#pragma once

#include <cjose/cjose.h>
#include <jansson.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

struct JwtKey {
  std::shared_ptr<cjose_jwk_t> jwk;
  std::string id = {};         // Empty if it fits any `kid`.
  std::string algorithm = {};  // Empty if it fits all algorithms of its kind.
  size_t hash = 0;             // Of the key's numbers. Finds it among later keys.

  bool Fits(std::string_view alg) const;
};
using JwtKeys = std::vector<JwtKey>;

// The form is never guessed, because a public key that is taken for a secret lets everybody sign.
enum class KeyForm : uint8_t {
  kFile,       // A JWKS, one JWK, PEM keys or certificates, or an object of these by `kid`.
  kPublished,  // Likewise, but secrets among them do not count.
  kSecret,
  kSecretLines,
};
// Skips keys that are weak, of an unknown kind or not for signatures, but fails if none is left.
absl::StatusOr<JwtKeys> ParseJwtKeys(const std::string& text, KeyForm form);

// JSON as cjose needs it.
using JoseJson = std::shared_ptr<json_t>;
JoseJson OwnJoseJson(json_t* value);
JoseJson ParseJoseJson(std::string_view text);  // Null unless it is an object with unique names.
std::string JoseText(const json_t* object, const char* name);  // Empty if there is no such string.

}  // namespace troupe
