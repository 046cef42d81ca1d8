// CertificateRenewal: lets a running node or client use renewed certificates, without a restart.
//
// For one event loop only.
#pragma once

#include <optional>
#include <string>

#include "kj/async.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {

class CertificateRenewal {
 public:
  // The time between two looks, and so the longest that a revocation takes to have an effect.
  static constexpr kj::Duration kPause = 2 * kj::SECONDS;

  // `current` are the certificates that `machine` has now. `machine` must outlive this object.
  CertificateRenewal(UvMachine& machine, std::string directory, Certificates current,
                     CertificateCheck check)
      : machine_(machine),
        directory_(std::move(directory)),
        current_(std::move(current)),
        check_(check) {}
  KJ_DISALLOW_COPY(CertificateRenewal);

  // For a node that starts. Returns an error if its data directory has seen a newer revocation list
  // than that of `current`. From now on, the data directory keeps each list that is in use. Blocks
  // until it has the first.
  absl::Status RememberRevocations();

  // Reads the certificates in the directory. If they have changed, new connections of this process
  // use them. If `check` refuses them, logs a warning, and the current certificates stay in use.
  kj::Promise<void> Look();
  // Calls Look() again and again. Never resolves.
  kj::Promise<void> Run();

 private:
  void TakeUp(absl::StatusOr<Certificates> read);
  kj::Promise<void> StoreRevocations();

  UvMachine& machine_;
  const std::string directory_;
  Certificates current_;
  const CertificateCheck check_;
  // The revocation lists in the data directory. Not set for a process that keeps none.
  std::optional<std::string> stored_revocations_;
  bool gone_ = false;  // The directory did not exist at the last look.
};

}  // namespace troupe
