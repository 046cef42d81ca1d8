// Reads and verifies certificates, keys and revocation lists (RFC 5280), by OpenSSL.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/runtime/os/openssl_owned.h"

namespace troupe {

using X509List = std::vector<OpenSslOwned<X509>>;

// Each returns nothing if a part of the text is damaged.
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

// Each of the `authorities` is trusted, also an intermediate one.
OpenSslOwned<X509_STORE> StoreOf(const X509List& authorities);

struct VerifiedChain {
  X509List chain;     // From the certificate to its authority, as far as it was found.
  std::string error;  // Empty if a peer would accept it now.
};
// `shown` is a certificate with its intermediates. `purpose` is such as X509_PURPOSE_SSL_CLIENT.
VerifiedChain VerifyChain(const X509List& shown, const X509List& authorities, int purpose);
// Says why a verification has failed, beginning with "the certificate of".
std::string WhyNotVerified(X509_STORE_CTX& verification);

// Returns OpenSSL's last error on this thread, and forgets all.
std::string TakeOpenSslError();

}  // namespace troupe
