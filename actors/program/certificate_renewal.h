// CertificateRenewal: lets a running node use renewed certificates, without a restart.
//
// For one event loop only.
#pragma once

#include <string>

#include "kj/async.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {

class CertificateRenewal {
 public:
  // `current` are the certificates that `machine` has now. `machine` must outlive this object.
  CertificateRenewal(UvMachine& machine, std::string directory, Certificates current)
      : machine_(machine), directory_(std::move(directory)), current_(std::move(current)) {}
  KJ_DISALLOW_COPY(CertificateRenewal);

  // Reads the certificates in the directory. If they have changed, new connections of this process
  // use them. If the files do not fit together, logs a warning, and the current certificates stay
  // in use.
  kj::Promise<void> Look();
  // Calls Look() every 30 s. Never resolves.
  kj::Promise<void> Run();

 private:
  // `gone` says that the directory does not exist.
  void TakeUp(absl::StatusOr<Certificates> read, bool gone);

  UvMachine& machine_;
  const std::string directory_;
  Certificates current_;
  std::string complaint_;  // Why the files could not be used when last read. Logged once.
};

}  // namespace troupe
