#include "troupe/public_port/users/jwt.h"

#include <openssl/err.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/permissions/key_pattern.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/read_file.h"

namespace troupe {
namespace {

using OwnedJws = std::unique_ptr<cjose_jws_t, decltype(&cjose_jws_release)>;

constexpr std::string_view kJwtAlgorithms[] = {"RS256", "RS384", "RS512", "PS256",
                                               "PS384", "PS512", "ES256", "ES384",
                                               "ES512", "HS256", "HS384", "HS512"};
constexpr size_t kClaimNameBytesMax = 256;  // Each item of a list repeats its name.

// Returns the header, the claims or the signature, whichever begins at `from`.
std::string PartOfJwt(const std::string& token, size_t from) {
  std::string text;
  const std::string part = token.substr(from, token.find('.', from) - from);
  return absl::WebSafeBase64Unescape(part, &text) ? text : "";
}

// Jansson refuses integers from 2^63, so these get quotes: as claims they become texts anyway.
// Each costs one more pass, so `text` must be signed.
JoseJson ParseClaims(std::string text) {
  while (true) {
    json_error_t error;
    const auto json =
        OwnJoseJson(json_loadb(text.data(), text.size(), JSON_REJECT_DUPLICATES, &error));
    if (json != nullptr) return json_is_object(json.get()) ? json : nullptr;
    if (json_error_code(&error) != json_error_numeric_overflow) return nullptr;
    const auto end = static_cast<size_t>(error.position);
    const size_t begin = text.find_last_not_of("-0123456789", end - 1) + 1;
    if (begin >= end) return nullptr;
    text.insert(end, 1, '"').insert(begin, 1, '"');
  }
}

bool IsSignedBy(const std::string& token, const JwtKey& key) {
  cjose_err error;
  const OwnedJws jws(cjose_jws_import(token.data(), token.size(), &error), cjose_jws_release);
  const bool good = jws != nullptr && cjose_jws_verify(jws.get(), key.jwk.get(), &error);
  ERR_clear_error();
  return good;
}

// cjose 0.6 reads as many bytes of an HMAC as its algorithm has, even if the token has fewer.
bool HasShortHmac(const std::string& token, const std::string& algorithm) {
  const size_t bits = 8 * PartOfJwt(token, token.rfind('.') + 1).size();
  return algorithm.starts_with("HS") && bits < std::stoul(algorithm.substr(2));
}

// Keys and addresses in the header (jwk, jku, x5c, x5u) are never looked at.
absl::StatusOr<size_t> FindSigner(const std::string& token, const JwtKeys& keys) {
  const JoseJson header = LooksLikeJwt(token) ? ParseJoseJson(PartOfJwt(token, 0)) : nullptr;
  if (header == nullptr) return absl::UnauthenticatedError("it is no signed JWT");
  const std::string algorithm = JoseText(header.get(), "alg"), id = JoseText(header.get(), "kid");
  if (std::ranges::count(kJwtAlgorithms, algorithm) == 0)
    return absl::UnauthenticatedError("its `alg` is none of RS, PS, ES and HS");
  if (json_object_get(header.get(), "crit") != nullptr)
    return absl::UnauthenticatedError("it demands extensions by `crit`");
  if (HasShortHmac(token, algorithm))
    return absl::UnauthenticatedError("its signature is wrong: it is too short");
  bool is_known = false;
  for (const JwtKey& key : keys) {
    if (!id.empty() && !key.id.empty() && key.id != id) continue;
    is_known = true;
    if (key.Fits(algorithm) && IsSignedBy(token, key)) return key.hash;
  }
  return is_known ? absl::UnauthenticatedError("its signature is wrong")
                  : absl::NotFoundError("no key has its `kid`");
}

// The members of an object get names such as "realm_access.roles".
void AddClaims(const std::string& name, json_t* value, Claims& out) {
  if (name.size() > kClaimNameBytesMax) return;
  if (json_is_string(value)) out.emplace(name, json_string_value(value));
  if (json_is_integer(value)) out.emplace(name, std::to_string(json_integer_value(value)));
  if (json_is_boolean(value)) out.emplace(name, json_is_true(value) ? "true" : "false");
  for (size_t i = 0; i < json_array_size(value); ++i) {
    if (json_t* item = json_array_get(value, i); !json_is_array(item)) AddClaims(name, item, out);
  }
  for (void* at = json_object_iter(value); at; at = json_object_iter_next(value, at)) {
    const std::string member = json_object_iter_key(at);
    if (!member.empty())
      AddClaims(name.empty() ? member : name + "." + member, json_object_iter_value(at), out);
  }
}

absl::Time TimeInJwt(const json_t* seconds) {
  return absl::UnixEpoch() + absl::Seconds(json_number_value(seconds));
}

// Returns what is wrong with the claims, or an empty text.
std::string ReadClaims(json_t* claims, const JwtOptions& options, absl::Time now, User& out) {
  const json_t *end = json_object_get(claims, "exp"), *begin = json_object_get(claims, "nbf");
  if (!json_is_number(end)) return "it has no time `exp`";
  out.expires = TimeInJwt(end) + options.leeway;
  if (now >= out.expires) return "it has expired";
  if (begin != nullptr && (!json_is_number(begin) || now + options.leeway < TimeInJwt(begin)))
    return "its time `nbf` has not come";
  if (!options.issuer.empty() && JoseText(claims, "iss") != options.issuer)
    return "its `iss` is not " + options.issuer;
  AddClaims("", claims, out.claims);
  if (options.audience.empty()) {
    if (out.claims.contains("aud")) return "it has an `aud`, but no audience is set here";
  } else if (options.audience != "*" && !Subject{"", &out.claims}.Has("aud", options.audience)) {
    return "its `aud` is not " + options.audience;
  }
  if (out.claims.count(options.user_claim) == 1 &&
      !json_is_array(json_object_get(claims, options.user_claim.c_str())))
    out.name = out.claims.find(options.user_claim)->second;
  for (const char* spent : {"iss", "aud", "exp", "nbf", "iat"}) out.claims.erase(spent);
  return out.name.empty() ? absl::StrCat("its `", options.user_claim, "` names no user") : "";
}

void ExpectToSign(bool holds, const std::string& otherwise) {
  if (!holds) Throw(Failed("cannot sign a token: " + otherwise));
}

JwtKey SigningKeyOf(const JwtOptions& options) {
  const bool in_file = !options.secret_file.empty();
  const auto text = in_file ? ReadFile(options.secret_file) : options.secret;
  ExpectToSign(text.ok(), std::string(text.status().message()));
  const auto keys = ParseJwtKeys(*text, in_file ? KeyForm::kSecretLines : KeyForm::kSecret);
  ExpectToSign(keys.ok(), std::string(keys.status().message()));
  return keys->at(0);
}

std::string ClaimsToSign(const User& user, const JwtOptions& options) {
  const JoseJson claims = OwnJoseJson(json_object());
  const auto text = [](const std::string& value) {
    json_t* const out = value.find('\0') == value.npos ? json_string(value.c_str()) : nullptr;
    ExpectToSign(out != nullptr, "expected names and claims in UTF-8, without zero bytes");
    return out;
  };
  const auto set = [&](const std::string& name, json_t* value) {
    json_object_set_new(claims.get(), name.c_str(), value);
  };
  for (const auto& [name, value] : user.claims) {
    if (user.claims.count(name) == 1) {
      set(name, text(value));
      continue;
    }
    if (json_object_get(claims.get(), name.c_str()) == nullptr) set(name, json_array());
    json_array_append_new(json_object_get(claims.get(), name.c_str()), text(value));
  }
  set(options.user_claim, text(user.name));
  set("exp", json_integer(absl::ToUnixSeconds(user.expires)));
  if (!options.issuer.empty()) set("iss", text(options.issuer));
  if (!options.audience.empty()) set("aud", text(options.audience));
  std::string out(json_dumpb(claims.get(), nullptr, 0, JSON_COMPACT), '\0');
  json_dumpb(claims.get(), out.data(), out.size(), JSON_COMPACT);
  return out;
}

}  // namespace

bool LooksLikeJwt(std::string_view token) {
  const auto fits = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  };
  return token.starts_with('e') && std::ranges::count(token, '.') == 2 &&
         std::ranges::all_of(token, fits);
}

absl::StatusOr<KnownUser> VerifyJwt(const std::string& token, const JwtKeys& keys,
                                    const JwtOptions& options, absl::Time now) {
  const auto signer = FindSigner(token, keys);
  if (!signer.ok()) return signer.status();
  const JoseJson claims = ParseClaims(PartOfJwt(token, token.find('.') + 1));
  KnownUser user;
  user.signer = *signer;
  const std::string wrong =
      claims == nullptr ? "its claims are malformed" : ReadClaims(claims.get(), options, now, user);
  if (!wrong.empty()) return absl::UnauthenticatedError(wrong);
  return user;
}

std::string SignToken(const User& user, const JwtOptions& options) {
  ExpectToSign(!user.name.empty() && user.expires != absl::InfiniteFuture(),
               "the user needs `name` and `expires`");
  const std::string claims = ClaimsToSign(user, options);
  const JoseJson header = ParseJoseJson(R"({"alg":"HS256","typ":"JWT"})");
  cjose_err error;
  const OwnedJws jws(
      cjose_jws_sign(SigningKeyOf(options).jwk.get(), header.get(),
                     reinterpret_cast<const uint8_t*>(claims.data()), claims.size(), &error),
      cjose_jws_release);
  const char* token = nullptr;
  KJ_REQUIRE(jws != nullptr && cjose_jws_export(jws.get(), &token, &error));
  return token;
}

}  // namespace troupe
