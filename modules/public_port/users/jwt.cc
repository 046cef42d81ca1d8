#include "troupe/public_port/users/jwt.h"

#include <algorithm>
#include <map>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "troupe/json/json_document.h"
#include "troupe/permissions/key_pattern.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/read_file.h"

namespace troupe {
namespace {

constexpr size_t kClaimNameBytesMax = 256;  // Each item of a list repeats its name.

// Decoders ignore the spare bits of the last character, so up to 16 texts stand for the same bytes.
// Only the one that an encoder writes counts here. An ECDSA signature (r, s) still has the twin
// (r, -s), so revoke tokens by a claim, and not by their text.
std::optional<std::string> DecodePartOfJwt(const std::string& part) {
  std::string bytes;
  if (!absl::WebSafeBase64Unescape(part, &bytes) || absl::WebSafeBase64Escape(bytes) != part)
    return std::nullopt;
  return bytes;
}

// Parsers differ about which of two members with one name counts, so such a token is refused.
bool HasRepeatedName(const JsonValue& value) {
  std::vector<std::string_view> names;
  for (const auto [name, inner] : value.members()) {
    if (name.is_string()) names.push_back(name.text());
    if (HasRepeatedName(inner)) return true;
  }
  for (const JsonValue& item : value.items()) {
    if (HasRepeatedName(item)) return true;
  }
  std::ranges::sort(names);
  return std::ranges::adjacent_find(names) != names.end();
}

bool IsPlainObject(const JsonValue& value) { return value.is_object() && !HasRepeatedName(value); }

// Returns the JwtKey::hash of the key that has signed `text`. The header is not proven yet, so it
// only chooses among our keys. Keys and addresses in it (jwk, jku, x5c, x5u) are never looked at.
absl::StatusOr<size_t> FindSigner(const JsonValue& header, std::string_view text,
                                  const std::optional<std::string>& signature,
                                  const JwtKeys& keys) {
  const std::string_view algorithm = header["alg"].text(), id = header["kid"].text();
  if (!IsJwtAlgorithm(algorithm))
    return absl::UnauthenticatedError("its `alg` is none of RS, PS, ES, HS and EdDSA");
  if (!header["crit"].is_null())
    return absl::UnauthenticatedError("it demands extensions by `crit`");
  if (!signature) return absl::UnauthenticatedError("its signature is not in plain base64url");
  bool is_known = false;
  for (const JwtKey& key : keys) {
    if (!id.empty() && !key.id.empty() && key.id != id) continue;
    is_known = true;
    if (key.HasSigned(algorithm, text, *signature)) return key.hash;
  }
  return absl::NotFoundError(is_known ? "its signature is wrong" : "no key has its `kid`");
}

// Returns the text by which rules compare a value. Fractions, null and strings with half of a
// surrogate pair have none. Mending such a string would give two different values one text.
std::optional<std::string> ClaimText(const JsonValue& value) {
  if (value.is_string()) return std::string(value.text());
  if (value.is_bool()) return value.is_true() ? "true" : "false";
  if (!value.is_number()) return std::nullopt;
  std::string digits = value.Spelling();  // Exact even beyond 64 bits.
  if (digits.find_first_not_of("-0123456789") != digits.npos) return std::nullopt;
  return digits;
}

// Flattens a value. Each item of a list becomes a claim with the list's name, and the members of an
// object get names such as "realm_access.roles".
void AddClaims(const std::string& name, const JsonValue& value, Claims& out) {
  if (name.size() > kClaimNameBytesMax) return;
  if (value.is_string() && (name == "scope" || name == "scp")) {
    // OAuth writes a list of scopes as one string with spaces (RFC 9068). Entra calls it `scp`.
    const std::string scopes(value.text());
    for (const auto scope : absl::StrSplit(scopes, ' ', absl::SkipEmpty()))
      out.emplace(name, scope);
  } else if (auto text = ClaimText(value)) {
    out.emplace(name, *std::move(text));
  }
  for (const JsonValue& item : value.items()) {
    if (!item.is_list()) AddClaims(name, item, out);
  }
  for (const auto [key, inner] : value.members()) {
    const std::string member(key.text());
    if (!member.empty()) AddClaims(name.empty() ? member : name + "." + member, inner, out);
  }
}

absl::Time TimeInJwt(const JsonValue& seconds) {
  return absl::UnixEpoch() + absl::Seconds(seconds.real());
}

// Returns what is wrong with the claims, or an empty text.
std::string ReadClaims(const JsonValue& claims, const JwtOptions& options, absl::Time now,
                       User& out) {
  const JsonValue &end = claims["exp"], &begin = claims["nbf"];
  if (!end.is_number()) return "it has no time `exp`";
  out.expires = TimeInJwt(end) + options.leeway;
  if (now >= out.expires) return "it has expired";
  if (!begin.is_null() && !begin.is_number()) return "its `nbf` is no time";
  if (begin.is_number() && now + options.leeway < TimeInJwt(begin)) {
    return absl::StrCat("its time `nbf` is ", absl::ToInt64Seconds(TimeInJwt(begin) - now),
                        " s ahead; if clocks differ so much, raise the setting public-jwt-leeway");
  }
  if (!options.issuer.empty() && claims["iss"].text() != options.issuer)
    return "its `iss` is not " + options.issuer;
  AddClaims("", claims, out.claims);
  // A token with an audience is meant for that service alone (RFC 7519, 4.1.3).
  if (options.audience.empty()) {
    if (out.claims.contains("aud")) return "it has an `aud`, but no audience is set here";
  } else if (options.audience != "*" && !Subject{"", &out.claims}.Has("aud", options.audience)) {
    return "its `aud` is not " + options.audience;
  }
  if (out.claims.count(options.user_claim) == 1 && !claims[options.user_claim].is_list())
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
  const auto keys = options.secret_variable.empty()
                        ? ParseJwtKeys(*text, in_file ? KeyForm::kSecretLines : KeyForm::kSecret)
                        : KeysInVariable(options.secret_variable);
  ExpectToSign(keys.ok(), std::string(keys.status().message()));
  return keys->at(0);
}

// QuotedJson() replaces bytes that are not UTF-8, which would give two users one name.
std::string QuotedExactly(const std::string& text) {
  const std::string json = QuotedJson(text);
  ExpectToSign(JsonDocument(json).root().text() == text, "expected names and claims in UTF-8");
  return json;
}

std::string ClaimsToSign(const User& user, const JwtOptions& options) {
  std::map<std::string, std::vector<std::string>> claims;  // The values are JSON.
  for (const auto& [name, value] : user.claims) claims[name].push_back(QuotedExactly(value));
  claims[options.user_claim] = {QuotedExactly(user.name)};
  claims["exp"] = {absl::StrCat(absl::ToUnixSeconds(user.expires))};
  if (!options.issuer.empty()) claims["iss"] = {QuotedExactly(options.issuer)};
  if (!options.audience.empty()) claims["aud"] = {QuotedExactly(options.audience)};
  std::string out;
  for (const auto& [name, values] : claims) {
    absl::StrAppend(&out, out.empty() ? "{" : ",", QuotedExactly(name), ":",
                    values.size() == 1 ? values[0] : "[" + absl::StrJoin(values, ",") + "]");
  }
  return out + "}";
}

}  // namespace

bool LooksLikeJwt(std::string_view token) {
  const auto fits = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  };
  // In base64, the brace of the header begins with an "e".
  return token.starts_with('e') && std::ranges::count(token, '.') == 2 &&
         std::ranges::all_of(token, fits);
}

absl::StatusOr<KnownUser> VerifyJwt(const std::string& token, const JwtKeys& keys,
                                    const JwtOptions& options, absl::Time now) {
  if (!LooksLikeJwt(token)) return absl::UnauthenticatedError("it is no signed JWT");
  const std::vector<std::string> parts = absl::StrSplit(token, '.');
  const std::string header_json = DecodePartOfJwt(parts[0]).value_or("");
  const JsonDocument header(header_json);
  if (!IsPlainObject(header.root())) return absl::UnauthenticatedError("it is no signed JWT");
  const auto signer = FindSigner(header.root(), std::string_view(token).substr(0, token.rfind('.')),
                                 DecodePartOfJwt(parts[2]), keys);
  if (!signer.ok()) return signer.status();

  const std::string claims_json = DecodePartOfJwt(parts[1]).value_or("");
  const JsonDocument claims(claims_json);
  if (!IsPlainObject(claims.root())) return absl::UnauthenticatedError("its claims are malformed");
  KnownUser user;
  user.signer = *signer;
  user.issuer = claims.root()["iss"].text();
  const std::string wrong = ReadClaims(claims.root(), options, now, user);
  if (!wrong.empty()) return absl::UnauthenticatedError(wrong);
  return user;
}

std::string SignToken(const User& user, const JwtOptions& options) {
  ExpectToSign(!user.name.empty() && user.expires != absl::InfiniteFuture(),
               "the user needs `name` and `expires`");
  const std::string text =
      absl::StrCat(absl::WebSafeBase64Escape(R"({"alg":"HS256","typ":"JWT"})"), ".",
                   absl::WebSafeBase64Escape(ClaimsToSign(user, options)));
  return absl::StrCat(text, ".",
                      absl::WebSafeBase64Escape(SigningKeyOf(options).SignWithHs256(text)));
}

}  // namespace troupe
