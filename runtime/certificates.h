// Certificates: what a process needs to encrypt its connections and to prove who it is.
//
// If a process has certificates, all its connections use TLS 1.3 (RFC 8446), and each side checks
// the other side's certificate. The certificates of nodes have kNodeCertificateName as their
// common name and as a DNS name. Clients have other certificates of the same authority. `troupe
// certs` makes an authority and certificates.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

inline constexpr char kNodeCertificateName[] = "troupe-node";

// All texts are in PEM format (RFC 7468).
struct Certificates {
  std::string authority;    // The certificates of the authorities that this process trusts.
  std::string certificate;  // This process's certificate, then any intermediate certificates.
  std::string key;          // The private key of this process's certificate.

  friend bool operator==(const Certificates&, const Certificates&) = default;
};

// Reads the files ca.crt, tls.crt and tls.key of a directory. Kubernetes uses the same names in its
// secrets. Errors: InvalidArgument if the files do not fit together, or if the certificate is not
// valid now; Unavailable if a file cannot be read.
absl::StatusOr<Certificates> ReadCertificates(const std::string& directory);
// Like ReadCertificates(), but also returns InvalidArgument if the certificate is not that of a
// node.
absl::StatusOr<Certificates> ReadNodeCertificates(const std::string& directory);

// Returns the earliest expiry time of the certificates.
absl::Time EndOf(const Certificates& certificates);

// The certificates that all threads of a process use. Thread-safe. New certificates are used for
// new connections; existing connections keep the old ones.
class CertificateStore {
 public:
  void Set(Certificates certificates);
  std::shared_ptr<const Certificates> Get() const;  // Null if the process has none.

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const Certificates> certificates_;
};

}  // namespace troupe
