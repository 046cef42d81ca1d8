#include "troupe/runtime/tls/x509.h"

#include <openssl/err.h>

#include <ctime>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kj/debug.h"

namespace troupe {
namespace {

int NoPassword(char*, int, int, void*) { return -1; }

template <typename T>
std::vector<OpenSslOwned<T>> AllIn(const std::string& pem,
                                   T* (*read)(BIO*, T**, pem_password_cb*, void*)) {
  std::vector<OpenSslOwned<T>> all;
  const auto in = ReadingFrom(pem);
  while (T* one = read(in.get(), nullptr, NoPassword, nullptr)) all.emplace_back(one);
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) all.clear();
  ERR_clear_error();
  return all;
}

absl::Time FromAsn1(const ASN1_TIME* time) {
  std::tm parts = {};
  ASN1_TIME_to_tm(time, &parts);
  return absl::FromTimeT(::timegm(&parts));
}

std::string SerialText(const X509_NAME* issuer, const ASN1_INTEGER* number) {
  return absl::StrCat(X509_NAME_hash_ex(issuer, nullptr, nullptr, nullptr), "/")
      .append(reinterpret_cast<const char*>(ASN1_STRING_get0_data(number)),
              ASN1_STRING_length(number));
}

}  // namespace

X509List CertificatesIn(const std::string& pem) { return AllIn(pem, PEM_read_bio_X509); }

std::vector<OpenSslOwned<X509_CRL>> RevocationListsIn(const std::string& pem_or_der) {
  auto lists = AllIn(pem_or_der, PEM_read_bio_X509_CRL);
  if (!lists.empty()) return lists;
  if (auto* one = d2i_X509_CRL_bio(ReadingFrom(pem_or_der).get(), nullptr)) lists.emplace_back(one);
  ERR_clear_error();
  return lists;
}

OpenSslOwned<EVP_PKEY> PrivateKeyIn(const std::string& pem) {
  KJ_DEFER(ERR_clear_error());
  return OpenSslOwned<EVP_PKEY>(
      PEM_read_bio_PrivateKey(ReadingFrom(pem).get(), nullptr, NoPassword, nullptr));
}

std::string CommonNameOf(const X509& certificate) {
  const auto* const subject = X509_get_subject_name(&certificate);
  const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (index < 0) return "";
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
  KJ_DEFER(OPENSSL_free(text));
  return size > 0 ? std::string(text, text + size) : "";
}

absl::Time EndOf(const X509& certificate) { return FromAsn1(X509_get0_notAfter(&certificate)); }

std::string UtcText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", time, absl::UTCTimeZone());
}

std::string WhyNotValidNow(const X509& certificate) {
  if (X509_cmp_current_time(X509_get0_notAfter(&certificate)) < 0) {
    return "has expired on " + UtcText(EndOf(certificate));
  }
  const ASN1_TIME* const begin = X509_get0_notBefore(&certificate);
  if (X509_cmp_current_time(begin) <= 0) return "";
  return "is not yet valid, but only from " + UtcText(FromAsn1(begin)) + "; check the clocks";
}

std::string SerialOf(const X509& certificate) {
  return SerialText(X509_get_issuer_name(&certificate), X509_get0_serialNumber(&certificate));
}

// The lists come from the same directory as the authorities, and are trusted like them. So their
// signatures are not checked. Their dates are not checked either, because an outdated list must not
// lock everybody out.
std::set<std::string> SerialsRevokedBy(const std::string& lists) {
  std::set<std::string> serials;
  for (const auto& list : RevocationListsIn(lists)) {
    const auto* const entries = X509_CRL_get_REVOKED(list.get());
    for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
      serials.insert(SerialText(X509_CRL_get_issuer(list.get()),
                                X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, i))));
    }
  }
  return serials;
}

OpenSslOwned<X509_STORE> StoreOf(const X509List& authorities) {
  OpenSslOwned<X509_STORE> store(X509_STORE_new());
  KJ_REQUIRE(store != nullptr, "OpenSSL has no memory");
  X509_STORE_set_flags(store.get(), X509_V_FLAG_PARTIAL_CHAIN);
  for (const auto& authority : authorities) X509_STORE_add_cert(store.get(), authority.get());
  return store;
}

VerifiedChain VerifyChain(const X509List& shown, const X509List& authorities, int purpose) {
  const auto store = StoreOf(authorities);
  auto* const others = sk_X509_new_null();
  KJ_DEFER(sk_X509_free(others));
  X509_STORE_CTX* const check = X509_STORE_CTX_new();
  KJ_DEFER(X509_STORE_CTX_free(check));
  KJ_REQUIRE(others != nullptr && check != nullptr, "OpenSSL has no memory");
  for (const auto& certificate : shown) sk_X509_push(others, certificate.get());
  KJ_REQUIRE(X509_STORE_CTX_init(check, store.get(), shown.front().get(), others) == 1);
  X509_STORE_CTX_set_purpose(check, purpose);
  VerifiedChain out;
  if (X509_verify_cert(check) != 1) out.error = WhyNotVerified(*check);
  const auto* const chain = X509_STORE_CTX_get0_chain(check);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    X509_up_ref(out.chain.emplace_back(sk_X509_value(chain, i)).get());
  }
  ERR_clear_error();
  return out;
}

std::string WhyNotVerified(X509_STORE_CTX& verification) {
  const X509* culprit = X509_STORE_CTX_get_current_cert(&verification);
  if (culprit == nullptr) culprit = X509_STORE_CTX_get0_cert(&verification);
  const std::string who = absl::StrCat("the certificate of \"",
                                       absl::CEscape(CommonNameOf(*culprit).substr(0, 64)), "\" ");
  switch (const int error = X509_STORE_CTX_get_error(&verification)) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return who + WhyNotValidNow(*culprit);
    case X509_V_ERR_CERT_REVOKED:
      return who + "is revoked";
    case X509_V_ERR_INVALID_PURPOSE:
      return who + "lacks a usage: clients need clientAuth, and nodes also serverAuth";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      return who + "is of an authority that is not in ca.crt";
    default:
      return who + "is not trusted: " + X509_verify_cert_error_string(error);
  }
}

std::string TakeOpenSslError() {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "the session has ended";
}

}  // namespace troupe
