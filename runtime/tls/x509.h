// Reads and verifies certificates, keys and revocation lists (RFC 5280), by OpenSSL.
#pragma once

#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/time/time.h"

namespace troupe {

// OpenSslOwned<T> owns an object of OpenSSL, and frees it.
struct OpenSslFree {
  void operator()(BIO* bio) const { BIO_free(bio); }
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(X509_CRL* list) const { X509_CRL_free(list); }
  void operator()(X509_STORE* store) const { X509_STORE_free(store); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(X509_EXTENSION* extension) const { X509_EXTENSION_free(extension); }
};
template <typename T>
using OpenSslOwned = std::unique_ptr<T, OpenSslFree>;

// Returns a BIO from which OpenSSL reads `text`, which must outlive the BIO.
inline OpenSslOwned<BIO> ReadingFrom(const std::string& text) {
  return OpenSslOwned<BIO>(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

// Returns what OpenSSL has written to a BIO in memory.
inline std::string TextIn(BIO* bio) {
  char* text = nullptr;
  const auto size = BIO_get_mem_data(bio, &text);
  return {text, static_cast<size_t>(size)};
}

using X509List = std::vector<OpenSslOwned<X509>>;

// These parse a text. Each returns an empty result if any part of the text is damaged.
X509List CertificatesIn(const std::string& pem);
std::vector<OpenSslOwned<X509_CRL>> RevocationListsIn(const std::string& pem_or_der);
OpenSslOwned<EVP_PKEY> PrivateKeyIn(const std::string& pem);

std::string CommonNameOf(const X509& certificate);  // Empty if it has none.
absl::Time EndOf(const X509& certificate);
std::string UtcText(absl::Time time);
// Returns "has expired on ..." or "is not yet valid ...", or an empty text.
std::string WhyNotValidNow(const X509& certificate);

// Identifies a certificate as a revocation list does: by its issuer and its number.
std::string SerialOf(const X509& certificate);
std::set<std::string> SerialsRevokedBy(const std::string& lists);

// Returns a store that trusts each of the `authorities`, even if it is an intermediate one.
OpenSslOwned<X509_STORE> StoreOf(const X509List& authorities);

struct VerifiedChain {
  X509List chain;     // From the certificate to its authority, as far as it was found.
  std::string error;  // Empty if a peer would accept it now.
};
// `shown` is a certificate with its intermediates. `purpose` is such as X509_PURPOSE_SSL_CLIENT.
VerifiedChain VerifyChain(const X509List& shown, const X509List& authorities, int purpose);
// Says why a verification has failed, beginning with "the certificate of".
std::string WhyNotVerified(X509_STORE_CTX& verification);

// Returns OpenSSL's last error on this thread, and clears its queue of errors.
std::string TakeOpenSslError();

}  // namespace troupe
