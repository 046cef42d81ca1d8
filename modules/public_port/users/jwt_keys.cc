#include "troupe/public_port/users/jwt_keys.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/runtime/tls/x509.h"

namespace troupe {
namespace {

constexpr size_t kJwtKeysMax = 100;        // Providers publish up to about ten.
constexpr size_t kJwtSecretBytesMin = 32;  // These two are from RFC 7518.
constexpr size_t kJwtRsaBitsMin = 2048;

void AddJwk(json_t* jwk, KeyForm form, JwtKeys& out) {
  const std::string use = JoseText(jwk, "use"), kind = JoseText(jwk, "kty");
  if (kind.empty() || (!use.empty() && use != "sig") || out.size() > kJwtKeysMax) return;
  if (kind == "oct" && form == KeyForm::kPublished) return;
  cjose_err error;
  cjose_jwk_t* const imported = cjose_jwk_import_json(jwk, &error);
  if (imported == nullptr) return;
  JwtKey key{{imported, cjose_jwk_release}, JoseText(jwk, "kid"), JoseText(jwk, "alg")};
  key.hash = std::hash<std::string>()(JoseText(jwk, "n") + JoseText(jwk, "x") + JoseText(jwk, "k"));
  const size_t bits_min = kind == "RSA" ? kJwtRsaBitsMin : 8 * kJwtSecretBytesMin;
  if (cjose_jwk_get_keysize(imported, &error) >= bits_min) out.push_back(std::move(key));
}

// Returns a number of the key as a JWK has it.
std::string NumberOfKey(const EVP_PKEY* key, const char* name, int bytes_min = 0) {
  BIGNUM* number = nullptr;
  if (EVP_PKEY_get_bn_param(key, name, &number) != 1) return "";
  const int size = std::max(bytes_min, BN_num_bytes(number));
  std::string bytes(static_cast<size_t>(size), '\0');
  BN_bn2binpad(number, reinterpret_cast<unsigned char*>(bytes.data()), size);
  BN_free(number);
  return absl::WebSafeBase64Escape(bytes);
}

json_t* JwkOf(const EVP_PKEY* key, const std::string& id) {
  if (EVP_PKEY_is_a(key, "RSA")) {
    return json_pack("{ssssssss}", "kid", id.c_str(), "kty", "RSA", "n",
                     NumberOfKey(key, OSSL_PKEY_PARAM_RSA_N).c_str(), "e",
                     NumberOfKey(key, OSSL_PKEY_PARAM_RSA_E).c_str());
  }
  if (!EVP_PKEY_is_a(key, "EC")) return nullptr;
  const int bits = EVP_PKEY_get_bits(key), bytes = (bits + 7) / 8;
  return json_pack("{ssssssssss}", "kid", id.c_str(), "kty", "EC", "crv",
                   absl::StrCat("P-", bits).c_str(), "x",
                   NumberOfKey(key, OSSL_PKEY_PARAM_EC_PUB_X, bytes).c_str(), "y",
                   NumberOfKey(key, OSSL_PKEY_PARAM_EC_PUB_Y, bytes).c_str());
}

// Returns false if a block is no whole public key or certificate.
bool AddPemKeys(const std::string& text, const std::string& id, JwtKeys& out) {
  constexpr char kBegin[] = "-----BEGIN";
  for (size_t at = text.find(kBegin), next = 0; at != text.npos; at = next) {
    next = text.find(kBegin, at + 1);
    const std::string block = text.substr(at, next - at);
    if (block.find("PRIVATE KEY-") != block.npos) return false;
    const OpenSslOwned<X509> certificate(
        PEM_read_bio_X509(ReadingFrom(block).get(), nullptr, nullptr, nullptr));
    const OpenSslOwned<EVP_PKEY> key(
        certificate ? X509_get_pubkey(certificate.get())
                    : PEM_read_bio_PUBKEY(ReadingFrom(block).get(), nullptr, nullptr, nullptr));
    if (key == nullptr) return false;
    AddJwk(OwnJoseJson(JwkOf(key.get(), id)).get(), KeyForm::kFile, out);
  }
  return true;
}

JwtKeys PublicKeysIn(const std::string& text, KeyForm form) {
  JwtKeys out;
  const JoseJson json = ParseJoseJson(text);
  if (json == nullptr) return AddPemKeys(text, "", out) ? out : JwtKeys();
  AddJwk(json.get(), form, out);
  const json_t* const list = json_object_get(json.get(), "keys");
  for (size_t i = 0; i < json_array_size(list); ++i) AddJwk(json_array_get(list, i), form, out);
  for (void* at = json_object_iter(json.get()); at; at = json_object_iter_next(json.get(), at)) {
    const char* const id = json_object_iter_key(at);  // As Firebase publishes its certificates.
    AddPemKeys(JoseText(json.get(), id), id, out);
  }
  return out;
}

absl::StatusOr<JwtKeys> SecretKeysIn(const std::string& text, KeyForm form) {
  std::vector<std::string> secrets;
  if (form == KeyForm::kSecretLines)
    secrets = absl::StrSplit(text, absl::ByAnyChar("\r\n"), absl::SkipEmpty());
  if (secrets.empty()) secrets = {form == KeyForm::kSecret ? text : ""};
  JwtKeys out;
  for (const std::string& secret : secrets) {
    if (secret.starts_with("-----BEGIN") || ParseJoseJson(secret) != nullptr)
      return absl::InvalidArgumentError("expected a secret, got PEM or JSON: give that as keys");
    if (secret.size() < kJwtSecretBytesMin) {
      return absl::InvalidArgumentError(
          absl::StrCat("a secret has ", secret.size(), " bytes, expected at least ",
                       kJwtSecretBytesMin, ", as from `openssl rand -hex 32`"));
    }
    const std::string bytes = absl::WebSafeBase64Escape(secret);
    AddJwk(OwnJoseJson(json_pack("{ssss}", "kty", "oct", "k", bytes.c_str())).get(), form, out);
  }
  return out;
}

}  // namespace

bool JwtKey::Fits(std::string_view alg) const {
  if (!algorithm.empty() && algorithm != alg) return false;
  cjose_err error;
  const auto kind = cjose_jwk_get_kty(jwk.get(), &error);
  if (kind == CJOSE_JWK_KTY_RSA) return alg.starts_with("RS") || alg.starts_with("PS");
  if (kind == CJOSE_JWK_KTY_OCT) return alg.starts_with("HS");
  const size_t bits = std::min<size_t>(cjose_jwk_get_keysize(jwk.get(), &error), 512);
  return kind == CJOSE_JWK_KTY_EC && alg == absl::StrCat("ES", bits);
}

absl::StatusOr<JwtKeys> ParseJwtKeys(const std::string& text, KeyForm form) {
  if (form == KeyForm::kSecret || form == KeyForm::kSecretLines) return SecretKeysIn(text, form);
  JwtKeys keys = PublicKeysIn(text, form);
  ERR_clear_error();  // TLS on this thread would take them for its own.
  if (!keys.empty() && keys.size() <= kJwtKeysMax) return keys;
  return absl::InvalidArgumentError(absl::StrCat("expected a JWKS or PEM with 1 to ", kJwtKeysMax,
                                                 " public keys for signatures: RSA from ",
                                                 kJwtRsaBitsMin, " bits, P-256, P-384 or P-521"));
}

JoseJson OwnJoseJson(json_t* value) {
  return JoseJson(value, [](json_t* unused) { json_decref(unused); });
}

JoseJson ParseJoseJson(std::string_view text) {
  auto json = OwnJoseJson(json_loadb(text.data(), text.size(), JSON_REJECT_DUPLICATES, nullptr));
  return json_is_object(json.get()) ? json : nullptr;
}

std::string JoseText(const json_t* object, const char* name) {
  const char* const text = json_string_value(json_object_get(object, name));
  return text == nullptr ? "" : text;
}

}  // namespace troupe
