// JwtKeys: the keys that may have signed a user's token, and the check of a signature.
//
// OpenSSL does all the cryptography. This file only translates for it: keys from JSON (JWK), and
// the names of algorithms. See docs/decisions.md, "Tokens are checked by OpenSSL".
//
// Immutable and thread-safe. Errors: InvalidArgument. Sources: RFC 7517, 7518, 8037 and 9864.
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// A key works only with the algorithms of its own kind, whatever a token says. Otherwise a forger
// could name HS256, and sign with the public key as if that were a secret.
enum class JwtKeyKind : uint8_t { kSecret, kRsa, kP256, kP384, kP521, kEd25519, kEd448 };

struct JwtKey {
  JwtKeyKind kind = JwtKeyKind::kSecret;
  std::string secret = {};                         // For kSecret.
  std::shared_ptr<EVP_PKEY> public_key = nullptr;  // For all others.
  std::string id = {};                             // Empty if it fits any `kid`.
  std::string algorithm = {};                      // Empty if it fits all algorithms of its kind.
  size_t hash = 0;  // Of the key itself, without `id`. Finds it among later keys.

  // `alg` is the name in the token's header. A signature must have exactly the length that the
  // algorithm and the key give it.
  bool HasSigned(std::string_view alg, std::string_view text, const std::string& signature) const;
  std::string SignWithHs256(std::string_view text) const;  // For kSecret.
};
using JwtKeys = std::vector<JwtKey>;

bool IsJwtAlgorithm(std::string_view alg);

// The form is never guessed, because a public key that is taken for a secret lets everybody sign.
enum class KeyForm : uint8_t {
  kFile,         // A JWKS, one JWK, PEM keys or certificates, or an object of these by `kid`.
  kPublished,    // Likewise, but secrets among them do not count, because everybody can read them.
  kSecret,       // The whole text is one secret.
  kSecretLines,  // Each line is a secret.
};
// Skips keys that are weak, of an unknown kind or not for signatures, but fails if none is left.
absl::StatusOr<JwtKeys> ParseJwtKeys(const std::string& text, KeyForm form);
// Returns the secret in the environment variable of this name.
absl::StatusOr<JwtKeys> KeysInVariable(const std::string& name);

}  // namespace troupe
