// `troupe certs`: makes a certificate authority, and certificates for nodes and clients.
//
// The certificates are X.509 (RFC 5280) with ECDSA keys on the curve P-256.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "troupe/runtime/certificates.h"
#include "troupe/runtime/flags.h"

namespace troupe {

struct CertsCommand {
  std::string directory = "certs";
  std::string client = "client";   // The name in the certificate for clients.
  std::vector<std::string> hosts;  // Further names and addresses of the nodes.
  uint32_t days = 365;
};

void AddCertsFlags(Flags& flags, CertsCommand& command);
absl::StatusOr<CertsCommand> ReadCertsCommand(const std::vector<std::string>& arguments);

// Writes three folders in the directory: `authority`, unless it exists already, `node`, and one
// with the client's name. Replaces earlier certificates of the node and the client. Returns a text
// that says what was made. Errors name the file.
absl::StatusOr<std::string> MakeCertificates(const CertsCommand& command);

// The files of a directory for --certs, as a map from file name to contents.
using CertificateFiles = std::map<std::string, std::string>;
struct RunCertificates {
  CertificateFiles node;
  Certificates client;
};
// Makes certificates for one `troupe run`, in memory only. The key of their authority is forgotten,
// so nobody can make further certificates that the nodes accept.
absl::StatusOr<RunCertificates> MakeRunCertificates();

int RunCertsCommand(const std::vector<std::string>& arguments);

}  // namespace troupe
