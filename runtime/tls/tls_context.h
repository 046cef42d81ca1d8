// TlsContext: the certificates and settings of one port, in OpenSSL's form.
//
// Never changes, so all threads share it. Errors: InvalidArgument, with the name of the file.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "troupe/runtime/certificates.h"
#include "troupe/runtime/tls/x509.h"

namespace troupe {

struct TlsContext {
  std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> ssl{SSL_CTX_new(TLS_method()), SSL_CTX_free};
  std::set<std::string> revoked;                      // The SerialOf() of each revoked certificate.
  std::set<std::string> authorities;                  // The SerialOf() of each trusted authority.
  uint32_t trust = 0;                                 // A fingerprint of these two.
  absl::Time end;                                     // When this process's certificate expires.
  absl::Time authority_end = absl::InfiniteFuture();  // When the first of its issuers expires.
  Certificates files;  // The files from which a context for the cluster's port was made.
  // For the public port only:
  std::string flaw;               // Why browsers would have refused it when it was made, or empty.
  bool has_issuer = false;        // The file has the certificate's issuer.
  bool has_intermediate = false;  // That issuer is no root.
};
using SharedTlsContext = std::shared_ptr<const TlsContext>;

inline constexpr char kLacksIssuer[] = "lacks the certificate of its issuer: use the full chain";

struct PemFile {
  std::string name;
  std::string text;
};

// For the cluster's port: TLS 1.3, without resumption of sessions. Errors put `prefix` before the
// names of the files.
absl::StatusOr<SharedTlsContext> ClusterContext(const Certificates& certificates,
                                                const std::string& prefix);
// For a port that browsers use: TLS 1.2 or 1.3, and only the server shows a certificate. Each
// context has its own keys for session tickets.
absl::StatusOr<SharedTlsContext> PublicContext(const PemFile& chain, const PemFile& key);

}  // namespace troupe
