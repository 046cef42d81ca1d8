#include "troupe/runtime/tls/tls_context.h"

#include <openssl/sha.h>

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kj/debug.h"

namespace troupe {
namespace {

// Room for eight large certificates. Each one that an unauthenticated peer shows takes time to
// read.
constexpr long kPeerChainBytesMax = 16 << 10;

absl::Status BadPem(const std::string& file, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat(file, " ", why));
}

// Adds the intermediate certificates of `chain` to the handshake. Leaves out the root, because the
// peer has it already, and would spend a third of the handshake on reading it.
bool ShowIssuers(SSL_CTX* ssl, const X509List& chain) {
  return std::all_of(chain.begin() + 1, chain.end(), [ssl](const auto& issuer) {
    return X509_self_signed(issuer.get(), 0) == 1 ||
           SSL_CTX_add1_chain_cert(ssl, issuer.get()) == 1;
  });
}

// Sets what both ports have in common, and returns the certificates in `chain`.
absl::StatusOr<X509List> SetIdentity(TlsContext& context, const PemFile& chain,
                                     const PemFile& key) {
  SSL_CTX* const ssl = context.ssl.get();
  KJ_REQUIRE(ssl != nullptr, "OpenSSL has no memory");
  X509List shown = CertificatesIn(chain.text);
  const auto secret = PrivateKeyIn(key.text);
  if (shown.empty())
    return BadPem(chain.name, "has no certificate in PEM format, or a damaged one");
  if (!secret) return BadPem(key.name, "has no private key in PEM format without a password");
  if (X509_check_private_key(shown[0].get(), secret.get()) != 1) {
    TakeOpenSslError();
    return BadPem(key.name, "is not the private key of the certificate in " +
                                chain.name.substr(chain.name.rfind('/') + 1));
  }
  SSL_CTX_set_mode(ssl, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_max_cert_list(ssl, kPeerChainBytesMax);
  // Limits the groups for the key exchange. Every peer must know P-256. Some would prefer P-384,
  // which makes a handshake five times as expensive. This does not limit the keys of certificates.
  if (SSL_CTX_set1_groups_list(ssl, "X25519MLKEM768:X25519:P-256") != 1) {
    TakeOpenSslError();  // The first one needs OpenSSL 3.5.
    KJ_REQUIRE(SSL_CTX_set1_groups_list(ssl, "X25519:P-256") == 1);
  }
  if (SSL_CTX_use_certificate(ssl, shown[0].get()) != 1 ||
      SSL_CTX_use_PrivateKey(ssl, secret.get()) != 1 || !ShowIssuers(ssl, shown)) {
    return BadPem(chain.name, "is refused by OpenSSL: " + TakeOpenSslError());
  }
  context.end = EndOf(*shown[0]);
  return shown;
}

uint32_t FingerprintOfTrust(const TlsContext& context) {
  const std::string all =
      absl::StrJoin(context.authorities, ",") + ";" + absl::StrJoin(context.revoked, ",");
  unsigned char hash[SHA256_DIGEST_LENGTH] = {};
  EVP_Digest(all.data(), all.size(), hash, nullptr, EVP_sha256(), nullptr);
  uint32_t first = 0;
  for (int i = 0; i < 4; ++i) first = first << 8 | hash[i];
  return first | 1;
}

// Returns the certificate that has signed the first one, or null.
const X509* IssuerAmong(const X509List& shown) {
  const auto found = std::ranges::find_if(shown, [&](const auto& one) {
    return X509_verify(shown[0].get(), X509_get0_pubkey(one.get())) == 1;
  });
  TakeOpenSslError();
  return found == shown.end() ? nullptr : found->get();
}

bool BrowsersKnow(const EVP_PKEY* key) {
  char name[80] = "";
  if (EVP_PKEY_is_a(key, "EC")) EVP_PKEY_get_group_name(key, name, sizeof name, nullptr);
  const std::string_view curve = name;
  return EVP_PKEY_is_a(key, "RSA") || curve == "prime256v1" || curve == "secp384r1";
}

// Returns why browsers would refuse the certificate, or "". Checks only the certificate and its
// issuer, because browsers have their own roots, and may find another chain above the issuer.
std::string WhyBrowsersRefuse(const X509List& shown, const X509* issuer) {
  if (auto why = WhyNotValidNow(*shown[0]); !why.empty()) return why;
  if (X509_check_purpose(shown[0].get(), X509_PURPOSE_SSL_SERVER, 0) != 1)
    return "lacks the usage serverAuth";
  if (issuer == nullptr && shown.size() > 1) return kLacksIssuer;
  if (auto why = issuer ? WhyNotValidNow(*issuer) : ""; !why.empty())
    return "has an issuer that " + why;
  return BrowsersKnow(X509_get0_pubkey(shown[0].get())) ? "" : "needs a key of RSA, P-256 or P-384";
}

// Chooses HTTP/1 among the protocols that the client offers by ALPN. OpenSSL has checked the
// lengths in `offers`.
int ChooseHttp(SSL*, const unsigned char** out, unsigned char* out_size,
               const unsigned char* offers, unsigned size, void*) {
  for (const std::string_view wanted : {"http/1.1", "http/1.0"}) {
    for (unsigned at = 0; at < size; at += 1 + offers[at]) {
      *out = offers + at + 1;
      *out_size = offers[at];
      if (std::equal(*out, *out + *out_size, wanted.begin(), wanted.end()))
        return SSL_TLSEXT_ERR_OK;
    }
  }
  return SSL_TLSEXT_ERR_ALERT_FATAL;
}

}  // namespace

absl::StatusOr<SharedTlsContext> ClusterContext(const Certificates& certificates,
                                                const std::string& prefix) {
  const X509List authorities = CertificatesIn(certificates.authority);
  if (authorities.empty()) {
    return BadPem(prefix + "ca.crt", "has no certificate in PEM format, or a damaged one");
  }
  if (!certificates.revoked.empty() && RevocationListsIn(certificates.revoked).empty()) {
    return BadPem(prefix + "ca.crl", "has no revocation list, or a damaged one");
  }
  auto context = std::make_shared<TlsContext>();
  const auto shown = SetIdentity(*context, {prefix + "tls.crt", certificates.certificate},
                                 {prefix + "tls.key", certificates.key});
  if (!shown.ok()) return shown.status();
  SSL_CTX* const ssl = context->ssl.get();
  SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION);
  SSL_CTX_set_num_tickets(ssl, 0);
  SSL_CTX_set_cert_store(ssl, StoreOf(authorities).release());
  for (const auto& authority : authorities) context->authorities.insert(SerialOf(*authority));
  context->files = certificates;
  context->revoked = SerialsRevokedBy(certificates.revoked);
  context->trust = FingerprintOfTrust(*context);
  const X509List chain = VerifyChain(*shown, authorities, X509_PURPOSE_SSL_CLIENT).chain;
  if (shown->size() == 1 && chain.size() > 1) ShowIssuers(ssl, chain);
  for (size_t i = 1; i < chain.size(); ++i) {
    context->authority_end = std::min(context->authority_end, EndOf(*chain[i]));
  }
  return SharedTlsContext(std::move(context));
}

absl::StatusOr<SharedTlsContext> PublicContext(const PemFile& chain, const PemFile& key) {
  auto context = std::make_shared<TlsContext>();
  const auto shown = SetIdentity(*context, chain, key);
  if (!shown.ok()) return shown.status();
  const X509* const issuer = IssuerAmong(*shown);
  context->flaw = WhyBrowsersRefuse(*shown, issuer);
  if (issuer != nullptr) {
    context->has_issuer = true;
    context->has_intermediate =
        X509_NAME_cmp(X509_get_subject_name(issuer), X509_get_issuer_name(issuer)) != 0;
    context->end = std::min(context->end, EndOf(*issuer));
  }
  SSL_CTX* const ssl = context->ssl.get();
  SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION);
  KJ_REQUIRE(SSL_CTX_set_cipher_list(ssl, "ECDHE+AESGCM:ECDHE+CHACHA20") == 1);
  SSL_CTX_set_options(
      ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_num_tickets(ssl, 1);
  SSL_CTX_set_alpn_select_cb(ssl, ChooseHttp, nullptr);
  return SharedTlsContext(std::move(context));
}

}  // namespace troupe
