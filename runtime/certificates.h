// Certificates: what a process needs to encrypt its connections and to prove who it is.
//
// If a process has certificates, all its connections use TLS 1.3 (RFC 8446), and each side checks
// the other side's certificate. The certificates of nodes have kNodeCertificateName as their
// common name and as a DNS name. Clients have other certificates of the same authority. `troupe
// certs` makes an authority and certificates.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

inline constexpr char kNodeCertificateName[] = "troupe-node";

// All texts are in PEM format (RFC 7468).
struct Certificates {
  std::string authority;     // The certificates of the authorities that this process trusts.
  std::string certificate;   // This process's certificate, then any intermediate certificates.
  std::string key;           // The private key of this process's certificate.
  std::string revoked = {};  // Revocation lists of the authorities, if there are any.

  friend bool operator==(const Certificates&, const Certificates&) = default;
};

// Reads the files ca.crt, tls.crt and tls.key of a directory, and ca.crl if it is there. Kubernetes
// uses the same names in its secrets. Errors: InvalidArgument if the files do not fit together, or
// if the certificate is not valid now; Unavailable if a file cannot be read.
absl::StatusOr<Certificates> ReadCertificates(const std::string& directory);
// Like ReadCertificates(), but also returns InvalidArgument if the certificate is not that of a
// node, or if a node with the same authorities would refuse it.
absl::StatusOr<Certificates> ReadNodeCertificates(const std::string& directory);

// The functions above consist of these steps. The checks use `directory` only to name the files in
// their errors.
absl::StatusOr<Certificates> ReadCertificateFiles(const std::string& directory);
absl::Status CheckCertificates(const Certificates& certificates, const std::string& directory);
absl::Status CheckNodeCertificates(const Certificates& certificates, const std::string& directory);
using CertificateCheck = decltype(&CheckCertificates);

}  // namespace troupe
