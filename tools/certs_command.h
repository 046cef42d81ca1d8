// `troupe certs`: makes a certificate authority, and certificates for nodes and clients.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "troupe/runtime/certificates.h"
#include "troupe/runtime/flags.h"

namespace troupe {

struct CertsCommand {
  std::string action;   // "revoke", "rotate", or empty to make certificates.
  std::string revoked;  // A name or a file.
  std::string directory = "certs";
  std::string client = "client";                  // The name in the certificate for clients.
  std::optional<std::vector<std::string>> hosts;  // Further names and addresses of the nodes.
  uint32_t days = 365;
};

absl::StatusOr<CertsCommand> ReadCertsCommand(const std::vector<std::string>& arguments);

// Carries the command out (certs_directory.h), and says what was made. Errors name the file.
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
