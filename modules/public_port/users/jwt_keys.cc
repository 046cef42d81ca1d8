#include "troupe/public_port/users/jwt_keys.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <cstdlib>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kj/debug.h"
#include "troupe/json/json_document.h"
#include "troupe/runtime/file_lines.h"
#include "troupe/runtime/tls/x509.h"

namespace troupe {
namespace {

constexpr size_t kJwtKeysMax = 100;        // Providers publish up to about ten.
constexpr size_t kJwtSecretBytesMin = 32;  // These two are from RFC 7518.
constexpr int kJwtRsaBitsMin = 2048;

struct JwtAlgorithm {
  std::string_view name;
  JwtKeyKind kind;
  const EVP_MD* (*digest)();  // Null for EdDSA, which hashes by itself.
};
constexpr JwtAlgorithm kJwtAlgorithms[] = {
    {"HS256", JwtKeyKind::kSecret, EVP_sha256}, {"HS384", JwtKeyKind::kSecret, EVP_sha384},
    {"HS512", JwtKeyKind::kSecret, EVP_sha512}, {"RS256", JwtKeyKind::kRsa, EVP_sha256},
    {"RS384", JwtKeyKind::kRsa, EVP_sha384},    {"RS512", JwtKeyKind::kRsa, EVP_sha512},
    {"PS256", JwtKeyKind::kRsa, EVP_sha256},    {"PS384", JwtKeyKind::kRsa, EVP_sha384},
    {"PS512", JwtKeyKind::kRsa, EVP_sha512},    {"ES256", JwtKeyKind::kP256, EVP_sha256},
    {"ES384", JwtKeyKind::kP384, EVP_sha384},   {"ES512", JwtKeyKind::kP521, EVP_sha512},
    {"EdDSA", JwtKeyKind::kEd25519, nullptr},   {"Ed25519", JwtKeyKind::kEd25519, nullptr},
    {"EdDSA", JwtKeyKind::kEd448, nullptr},     {"Ed448", JwtKeyKind::kEd448, nullptr}};

struct JwtCurve {
  const char* name;  // In a JWK.
  int id;            // In OpenSSL.
  JwtKeyKind kind;
  size_t bytes;  // Of a coordinate, and of each half of a signature.

  bool is_edwards() const { return kind == JwtKeyKind::kEd25519 || kind == JwtKeyKind::kEd448; }
};
constexpr JwtCurve kJwtCurves[] = {{"P-256", NID_X9_62_prime256v1, JwtKeyKind::kP256, 32},
                                   {"P-384", NID_secp384r1, JwtKeyKind::kP384, 48},
                                   {"P-521", NID_secp521r1, JwtKeyKind::kP521, 66},
                                   {"Ed25519", NID_ED25519, JwtKeyKind::kEd25519, 32},
                                   {"Ed448", NID_ED448, JwtKeyKind::kEd448, 57}};

template <typename T>
std::unique_ptr<T, void (*)(T*)> FreedBy(void (*free)(T*), T* object) {
  return {object, free};
}

const unsigned char* BytesOfText(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

BIGNUM* NewBigNumber(std::string_view big_endian) {
  return BN_bin2bn(BytesOfText(big_endian), static_cast<int>(big_endian.size()), nullptr);
}

// `encode` is one of OpenSSL's functions i2d_*(). Returns an empty text if it fails.
template <typename T>
std::string DerOf(int (*encode)(const T*, unsigned char**), const T* object) {
  unsigned char* der = nullptr;
  const int size = encode(object, &der);
  KJ_DEFER(OPENSSL_free(der));
  return size > 0 ? std::string(der, der + size) : "";
}

// ---- Signatures

std::string HmacOf(const EVP_MD* digest, const std::string& secret, std::string_view text) {
  unsigned char mac[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  const bool done = HMAC(digest, secret.data(), static_cast<int>(secret.size()), BytesOfText(text),
                         text.size(), mac, &size) != nullptr;
  KJ_REQUIRE(done, "OpenSSL cannot compute an HMAC");
  return {mac, mac + size};
}

// A token has the two numbers of ECDSA side by side, and OpenSSL wants them in DER.
std::string EcdsaAsDer(std::string_view signature) {
  const size_t half = signature.size() / 2;
  const auto pair = FreedBy(ECDSA_SIG_free, ECDSA_SIG_new());
  auto r = FreedBy(BN_free, NewBigNumber(signature.substr(0, half)));
  auto s = FreedBy(BN_free, NewBigNumber(signature.substr(half)));
  if (pair == nullptr || r == nullptr || s == nullptr) return "";
  ECDSA_SIG_set0(pair.get(), r.release(), s.release());
  return DerOf(i2d_ECDSA_SIG, pair.get());
}

bool VerifyWithPublicKey(EVP_PKEY& key, const JwtAlgorithm& algorithm, std::string_view text,
                         std::string_view signature) {
  const auto context = FreedBy(EVP_MD_CTX_free, EVP_MD_CTX_new());
  const EVP_MD* const digest = algorithm.digest == nullptr ? nullptr : algorithm.digest();
  EVP_PKEY_CTX* options = nullptr;
  if (context == nullptr ||
      EVP_DigestVerifyInit(context.get(), &options, digest, nullptr, &key) != 1)
    return false;
  if (algorithm.name.starts_with("PS") &&
      (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) != 1 ||
       EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) != 1))
    return false;
  return EVP_DigestVerify(context.get(), BytesOfText(signature), signature.size(),
                          BytesOfText(text), text.size()) == 1;
}

// ---- Keys

// Returns nothing for a key that is weak, or that no algorithm above can use.
std::optional<JwtKeyKind> KindOfKey(const EVP_PKEY* key) {
  int id = EVP_PKEY_get_base_id(key);
  if (id == EVP_PKEY_RSA && EVP_PKEY_get_bits(key) >= kJwtRsaBitsMin) return JwtKeyKind::kRsa;
  if (char group[64];
      id == EVP_PKEY_EC && EVP_PKEY_get_group_name(key, group, sizeof group, nullptr))
    id = OBJ_sn2nid(group);
  const auto* curve = std::ranges::find(kJwtCurves, id, &JwtCurve::id);
  if (curve == std::end(kJwtCurves)) return std::nullopt;
  return curve->kind;
}

std::optional<JwtKey> AsJwtKey(OpenSslOwned<EVP_PKEY> key) {
  const auto kind = key == nullptr ? std::nullopt : KindOfKey(key.get());
  if (!kind) return std::nullopt;
  const size_t hash = std::hash<std::string>()(DerOf(i2d_PUBKEY, key.get()));
  return JwtKey{.kind = *kind, .public_key = std::move(key), .hash = hash};
}

std::optional<JwtKey> AsJwtKey(const std::string& secret) {
  if (secret.size() < kJwtSecretBytesMin) return std::nullopt;
  return JwtKey{.secret = secret, .hash = std::hash<std::string>()(secret)};
}

// Returns the bytes of a member in base64url, or none.
std::string BytesInJwk(const JsonValue& jwk, const char* name) {
  std::string bytes;
  return absl::WebSafeBase64Unescape(std::string(jwk[name].text()), &bytes) ? bytes : "";
}

// Returns null if OpenSSL rejects the numbers, for example a point that is not on its curve.
OpenSslOwned<EVP_PKEY> PublicKeyFrom(const char* type, OSSL_PARAM* numbers) {
  const auto context =
      FreedBy(EVP_PKEY_CTX_free, EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* key = nullptr;
  if (context != nullptr && numbers != nullptr && EVP_PKEY_fromdata_init(context.get()) == 1)
    EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, numbers);
  return OpenSslOwned<EVP_PKEY>(key);
}

OpenSslOwned<EVP_PKEY> RsaKeyIn(const JsonValue& jwk) {
  const auto n = FreedBy(BN_free, NewBigNumber(BytesInJwk(jwk, "n")));
  const auto e = FreedBy(BN_free, NewBigNumber(BytesInJwk(jwk, "e")));
  const auto list = FreedBy(OSSL_PARAM_BLD_free, OSSL_PARAM_BLD_new());
  // With the exponent 1, each text would be its own signature.
  if (n == nullptr || e == nullptr || list == nullptr || BN_num_bits(e.get()) < 2) return nullptr;
  OSSL_PARAM_BLD_push_BN(list.get(), OSSL_PKEY_PARAM_RSA_N, n.get());
  OSSL_PARAM_BLD_push_BN(list.get(), OSSL_PKEY_PARAM_RSA_E, e.get());
  return PublicKeyFrom("RSA", FreedBy(OSSL_PARAM_free, OSSL_PARAM_BLD_to_param(list.get())).get());
}

OpenSslOwned<EVP_PKEY> CurveKeyIn(const JsonValue& jwk) {
  const auto* curve = std::ranges::find(kJwtCurves, jwk["crv"].text(), &JwtCurve::name);
  if (curve == std::end(kJwtCurves) || jwk["kty"].text() != (curve->is_edwards() ? "OKP" : "EC"))
    return nullptr;
  if (curve->is_edwards()) {
    const std::string x = BytesInJwk(jwk, "x");
    return OpenSslOwned<EVP_PKEY>(
        EVP_PKEY_new_raw_public_key(curve->id, nullptr, BytesOfText(x), x.size()));
  }
  std::string point = "\4";  // Says that both coordinates follow (SEC 1).
  for (const char* name : {"x", "y"}) {
    const std::string bytes = BytesInJwk(jwk, name);
    if (bytes.size() > curve->bytes) return nullptr;
    point.append(curve->bytes - bytes.size(), '\0').append(bytes);  // Some leave out leading zeros.
  }
  std::string group = OBJ_nid2sn(curve->id);
  OSSL_PARAM numbers[] = {
      OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, group.data(), 0),
      OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size()),
      OSSL_PARAM_construct_end()};
  return PublicKeyFrom("EC", numbers);
}

void AddJwk(const JsonValue& jwk, KeyForm form, JwtKeys& out) {
  const std::string_view use = jwk["use"].text(), type = jwk["kty"].text();
  if ((!use.empty() && use != "sig") || out.size() > kJwtKeysMax) return;
  if (type == "oct" && form == KeyForm::kPublished) return;
  auto key = type == "oct" ? AsJwtKey(BytesInJwk(jwk, "k"))
                           : AsJwtKey(type == "RSA" ? RsaKeyIn(jwk) : CurveKeyIn(jwk));
  if (!key) return;
  key->id = jwk["kid"].text();
  key->algorithm = jwk["alg"].text();
  out.push_back(*std::move(key));
}

// Returns false if a block is no whole public key or certificate.
bool AddPemKeys(std::string_view text, std::string_view id, JwtKeys& out) {
  constexpr char kBegin[] = "-----BEGIN";
  for (size_t at = text.find(kBegin), next = 0; at != text.npos; at = next) {
    next = text.find(kBegin, at + 1);
    const std::string block(text.substr(at, next - at));
    if (block.find("PRIVATE KEY-") != block.npos || out.size() > kJwtKeysMax) return false;
    const OpenSslOwned<X509> certificate(
        PEM_read_bio_X509(ReadingFrom(block).get(), nullptr, nullptr, nullptr));
    OpenSslOwned<EVP_PKEY> read(
        certificate ? X509_get_pubkey(certificate.get())
                    : PEM_read_bio_PUBKEY(ReadingFrom(block).get(), nullptr, nullptr, nullptr));
    if (read == nullptr) return false;
    if (auto key = AsJwtKey(std::move(read))) out.emplace_back(*std::move(key)).id = id;
  }
  return true;
}

JwtKeys PublicKeysIn(const std::string& text, KeyForm form) {
  JwtKeys out;
  const JsonDocument document(text);
  const JsonValue& json = document.root();
  if (!json.is_object()) return AddPemKeys(text, "", out) ? out : JwtKeys();
  AddJwk(json, form, out);
  for (const JsonValue& jwk : json["keys"].items()) AddJwk(jwk, form, out);
  // Firebase publishes an object with a certificate for each `kid`.
  for (const auto [id, pem] : json.members()) AddPemKeys(pem.text(), id.text(), out);
  return out;
}

// A secret may contain any character. So where a # or a blank could also be part of it, any guess
// would either let a comment sign tokens, or refuse the tokens of the right secret.
absl::StatusOr<std::vector<std::string>> SecretsInLines(const std::string& text) {
  std::vector<std::string> secrets;
  for (const FileLine& line : LinesOfFile(text)) {
    const std::string& whole = line.whole;
    const auto refusal = [&line](const char* why) {
      return absl::InvalidArgumentError(absl::StrCat("line ", line.number, " is ambiguous: ", why));
    };
    if (absl::StrContains(whole, '\0')) return refusal("it has zero bytes: save the file as UTF-8");
    if (line.entry.empty()) {
      if (whole.size() < kJwtSecretBytesMin || std::ranges::any_of(whole, absl::ascii_isspace) ||
          std::ranges::none_of(whole, absl::ascii_isalnum))
        continue;
      return refusal(
          "put a space after the # of a comment, or choose a secret that begins otherwise");
    }
    if (absl::StripAsciiWhitespace(whole) != whole)
      return refusal("a secret cannot begin or end with a blank");
    if (absl::StrContains(whole, " #") || absl::StrContains(whole, "\t#"))
      return refusal("a comment needs a line of its own");
    secrets.push_back(whole);
  }
  return secrets;
}

absl::StatusOr<JwtKeys> SecretKeysIn(const std::string& text, KeyForm form) {
  std::vector<std::string> secrets;
  if (form == KeyForm::kSecretLines) {
    auto lines = SecretsInLines(text);
    if (!lines.ok()) return lines.status();
    secrets = *std::move(lines);
  }
  if (secrets.empty()) secrets = {form == KeyForm::kSecret ? text : ""};
  JwtKeys out;
  for (const std::string& secret : secrets) {
    if (secret.starts_with("-----BEGIN") || JsonDocument(secret).root().is_object())
      return absl::InvalidArgumentError("expected a secret, got PEM or JSON: give that as keys");
    auto key = AsJwtKey(secret);
    if (!key) {
      return absl::InvalidArgumentError(
          absl::StrCat("a secret has ", secret.size(), " bytes, expected at least ",
                       kJwtSecretBytesMin, ", as from `openssl rand -hex 32`"));
    }
    out.push_back(*std::move(key));
  }
  return out;
}

}  // namespace

bool IsJwtAlgorithm(std::string_view alg) {
  return std::ranges::count(kJwtAlgorithms, alg, &JwtAlgorithm::name) > 0;
}

bool JwtKey::HasSigned(std::string_view alg, std::string_view text,
                       const std::string& signature) const {
  const auto* how = std::ranges::find_if(
      kJwtAlgorithms, [&](const JwtAlgorithm& one) { return one.name == alg && one.kind == kind; });
  if (how == std::end(kJwtAlgorithms) || (!algorithm.empty() && algorithm != alg)) return false;
  KJ_DEFER(ERR_clear_error());  // TLS on this thread would take them for its own.
  if (kind == JwtKeyKind::kSecret) {
    const std::string mac = HmacOf(how->digest(), secret, text);
    // The time of this comparison does not tell a forger how many bytes are right.
    return signature.size() == mac.size() &&
           CRYPTO_memcmp(signature.data(), mac.data(), mac.size()) == 0;
  }
  if (kind == JwtKeyKind::kRsa) {
    return std::ssize(signature) == EVP_PKEY_get_size(public_key.get()) &&
           VerifyWithPublicKey(*public_key, *how, text, signature);
  }
  const JwtCurve& curve = *std::ranges::find(kJwtCurves, kind, &JwtCurve::kind);
  return signature.size() == 2 * curve.bytes &&
         VerifyWithPublicKey(*public_key, *how, text,
                             curve.is_edwards() ? signature : EcdsaAsDer(signature));
}

std::string JwtKey::SignWithHs256(std::string_view text) const {
  return HmacOf(EVP_sha256(), secret, text);
}

absl::StatusOr<JwtKeys> ParseJwtKeys(const std::string& text, KeyForm form) {
  if (form == KeyForm::kSecret || form == KeyForm::kSecretLines) return SecretKeysIn(text, form);
  JwtKeys keys = PublicKeysIn(text, form);
  ERR_clear_error();  // TLS on this thread would take them for its own.
  if (!keys.empty() && keys.size() <= kJwtKeysMax) return keys;
  return absl::InvalidArgumentError(absl::StrCat(
      "expected a JWKS or PEM with 1 to ", kJwtKeysMax, " public keys for signatures: RSA from ",
      kJwtRsaBitsMin, " bits, P-256, P-384, P-521, Ed25519 or Ed448"));
}

absl::StatusOr<JwtKeys> KeysInVariable(const std::string& name) {
  const char* const secret = std::getenv(name.c_str());
  auto keys = ParseJwtKeys(secret == nullptr ? "" : secret, KeyForm::kSecret);
  if (keys.ok()) return keys;
  return absl::InvalidArgumentError(
      absl::StrCat("the environment variable ", name,
                   " must have the secret that signs tokens: ", keys.status().message()));
}

}  // namespace troupe
