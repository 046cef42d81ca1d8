#include "certs_signing.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/rand.h>

#include <algorithm>
#include <stdexcept>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kj/common.h"
#include "troupe/membership/gossip/gossip_keys.h"
#include "troupe/runtime/certificates.h"
#include "troupe/runtime/socket_address.h"

namespace troupe::certs {
namespace {

constexpr const char* kHostsOfAll[] = {kNodeCertificateName, "localhost", "127.0.0.1", "::1"};
// The validity of a new certificate begins an hour in the past, so that machines whose clocks are
// slow accept the certificate at once.
constexpr long kEarlierSeconds = 3600;

// Throws if a function of OpenSSL has failed. That happens only if memory or random numbers are
// missing.
void Need(bool done) {
  if (done) return;
  char reason[256];
  ERR_error_string_n(ERR_get_error(), reason, sizeof reason);
  throw std::runtime_error(absl::StrCat("OpenSSL: ", reason));
}

void Extend(X509* certificate, X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const OpenSslOwned<X509_EXTENSION> extension(
      X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
  Need(extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1);
}

std::string RandomBytes(int size) {
  std::string bytes(size, '\0');
  Need(RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), size) == 1);
  return bytes;
}

const EVP_MD* DigestFor(const EVP_PKEY& key) {
  return EVP_PKEY_is_a(&key, "ED25519") || EVP_PKEY_is_a(&key, "ED448") ? nullptr : EVP_sha256();
}

// Makes a certificate with a new key. If `authority` is null, makes the certificate of a new
// authority, which signs itself. `names` are written as OpenSSL wants them, such as
// "DNS:localhost".
Identity Sign(const std::string& name, const std::vector<std::string>& names, uint32_t days,
              const Identity* authority) {
  Identity made{OpenSslOwned<X509>(X509_new()), OpenSslOwned<EVP_PKEY>(EVP_EC_gen("P-256"))};
  X509* const out = made.certificate.get();
  Need(out != nullptr && made.key != nullptr);
  const Identity& issuer = authority == nullptr ? made : *authority;
  unsigned char serial[16];
  Need(RAND_bytes(serial, sizeof serial) == 1);
  serial[0] = static_cast<unsigned char>((serial[0] & 0x7f) | 0x40);
  Need(ASN1_STRING_set(X509_get_serialNumber(out), serial, sizeof serial) == 1);
  Need(X509_set_version(out, X509_VERSION_3) == 1 && X509_set_pubkey(out, made.key.get()) == 1);
  X509_gmtime_adj(X509_getm_notBefore(out), -kEarlierSeconds);
  Need(X509_time_adj_ex(X509_getm_notAfter(out), static_cast<int>(days), 0, nullptr) != nullptr);
  X509_NAME* const subject = X509_get_subject_name(out);
  Need(X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8,
                                  reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1,
                                  0) == 1);
  Need(X509_set_issuer_name(out, X509_get_subject_name(issuer.certificate.get())) == 1);
  X509* const signer = issuer.certificate.get();
  if (authority == nullptr) {
    Extend(out, signer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    Extend(out, signer, NID_key_usage, "critical,keyCertSign,cRLSign");
  } else {
    Extend(out, signer, NID_basic_constraints, "critical,CA:FALSE");
    Extend(out, signer, NID_key_usage, "critical,digitalSignature");
    Extend(out, signer, NID_ext_key_usage, "serverAuth,clientAuth");
    if (!names.empty()) Extend(out, signer, NID_subject_alt_name, absl::StrJoin(names, ","));
  }
  Extend(out, signer, NID_subject_key_identifier, "hash");
  Extend(out, signer, NID_authority_key_identifier, authority ? "keyid,issuer" : "keyid:always");
  Need(X509_sign(out, issuer.key.get(), DigestFor(*issuer.key)) > 0);
  return made;
}

template <typename Write>
std::string ToPem(Write write) {
  const OpenSslOwned<BIO> out(BIO_new(BIO_s_mem()));
  Need(out != nullptr && write(out.get()) == 1);
  return TextIn(out.get());
}

std::string AlternativeName(const std::string& host) {
  const bool numeric = SocketAddress::Parse(absl::StrCat(host, ":1")).ok() ||
                       SocketAddress::Parse(absl::StrCat("[", host, "]:1")).ok();
  return absl::StrCat(numeric ? "IP:" : "DNS:", host);
}

// The list lasts as long as its authority, because nobody renews it.
void SignList(X509_CRL* list, const ASN1_TIME* now, const Identity& authority) {
  X509* const signer = authority.certificate.get();
  ASN1_INTEGER* const number = ASN1_INTEGER_new();
  KJ_DEFER(ASN1_INTEGER_free(number));
  X509V3_CTX context = {};
  X509V3_set_ctx(&context, signer, nullptr, nullptr, list, 0);
  const OpenSslOwned<X509_EXTENSION> key_id(
      X509V3_EXT_conf_nid(nullptr, &context, NID_authority_key_identifier, "keyid,issuer"));
  Need(number && key_id && X509_CRL_set_version(list, X509_CRL_VERSION_2) &&
       X509_CRL_set_issuer_name(list, X509_get_subject_name(signer)) &&
       X509_CRL_set1_lastUpdate(list, now) &&
       X509_CRL_set1_nextUpdate(list, X509_get0_notAfter(signer)) &&
       ASN1_INTEGER_set(number, sk_X509_REVOKED_num(X509_CRL_get_REVOKED(list))) &&
       X509_CRL_add1_ext_i2d(list, NID_crl_number, number, 0, 0) == 1 &&
       X509_CRL_add_ext(list, key_id.get(), -1) && X509_CRL_sort(list) &&
       X509_CRL_sign(list, authority.key.get(), DigestFor(*authority.key)) > 0);
}

std::string PemOfList(const X509_CRL& list) {
  return ToPem([&](BIO* out) { return PEM_write_bio_X509_CRL(out, &list); });
}

}  // namespace

// Each has a name of its own, by which libraries find it in a bundle.
Identity NewAuthority() {
  return Sign("troupe authority " + absl::BytesToHexString(RandomBytes(4)), {}, kDaysMax, nullptr);
}

Identity Issue(const std::string& name, const std::vector<std::string>& hosts, uint32_t days,
               const Identity& authority) {
  std::vector<std::string> names;
  if (name == kNodeCertificateName) {
    for (const char* host : kHostsOfAll) names.push_back(AlternativeName(host));
    for (const std::string& host : hosts) names.push_back(AlternativeName(host));
  }
  return Sign(name, names, days, &authority);
}

std::vector<std::string> HostsOf(const X509& certificate) {
  auto* const names = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr));
  KJ_DEFER(GENERAL_NAMES_free(names));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    int kind = 0;
    const auto* value =
        static_cast<ASN1_STRING*>(GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &kind));
    if (kind != GEN_DNS && kind != GEN_IPADD) continue;
    const unsigned char* const bytes = ASN1_STRING_get0_data(value);
    const int size = ASN1_STRING_length(value);
    char text[INET6_ADDRSTRLEN];
    if (kind == GEN_DNS) {
      hosts.emplace_back(bytes, bytes + size);
    } else if (size == 4 || size == 16) {
      hosts.emplace_back(inet_ntop(size == 4 ? AF_INET : AF_INET6, bytes, text, sizeof text));
    }
  }
  for (const char* host : kHostsOfAll) std::erase(hosts, host);
  return hosts;
}

std::string WithRevoked(const std::string& lists, X509& certificate, const Identity& authority) {
  const OpenSslOwned<X509_CRL> made(X509_CRL_new());
  ASN1_TIME* const now = X509_gmtime_adj(nullptr, 0);
  KJ_DEFER(ASN1_TIME_free(now));
  X509_REVOKED* const entry = X509_REVOKED_new();
  Need(made && now && entry && X509_CRL_add0_revoked(made.get(), entry) &&
       X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(&certificate)) &&
       X509_REVOKED_set_revocationDate(entry, now));
  std::string of_others;
  for (const auto& list : RevocationListsIn(lists)) {
    if (X509_NAME_cmp(X509_CRL_get_issuer(list.get()), X509_get_issuer_name(&certificate)) != 0) {
      of_others += PemOfList(*list);
      continue;
    }
    const auto* const earlier = X509_CRL_get_REVOKED(list.get());
    for (int i = 0; i < sk_X509_REVOKED_num(earlier); ++i) {
      Need(X509_CRL_add0_revoked(made.get(), X509_REVOKED_dup(sk_X509_REVOKED_value(earlier, i))));
    }
  }
  SignList(made.get(), now, authority);
  return PemOfList(*made) + of_others;
}

std::string PemOf(const X509& certificate) {
  return ToPem([&](BIO* out) { return PEM_write_bio_X509(out, &certificate); });
}

std::string PemOf(const EVP_PKEY& key) {
  return ToPem([&](BIO* out) {
    return PEM_write_bio_PrivateKey(out, &key, nullptr, nullptr, 0, nullptr, nullptr);
  });
}

std::string NewGossipKey() { return absl::Base64Escape(RandomBytes(kGossipKeyBytes)) + "\n"; }

}  // namespace troupe::certs
