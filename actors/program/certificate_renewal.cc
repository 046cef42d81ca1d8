#include "troupe/actors/program/certificate_renewal.h"

#include <filesystem>
#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kLookAgain = absl::Seconds(30);

}  // namespace

kj::Promise<void> CertificateRenewal::Look() {
  // The thread that reads the files may still run when this object is gone. So the thread writes to
  // a shared result, not to this object.
  auto found = std::make_shared<std::pair<absl::StatusOr<Certificates>, bool>>();
  return machine_
      .Offload([directory = directory_, found] {
        std::error_code error;
        found->first = ReadNodeCertificates(directory);
        found->second = !found->first.ok() && !std::filesystem::exists(directory, error) && !error;
      })
      .then([this, found] { TakeUp(std::move(found->first), found->second); });
}

kj::Promise<void> CertificateRenewal::Run() {
  return machine_.control()
      .timer()
      .afterDelay(ToKj(kLookAgain))
      .then([this] { return Look(); })
      .then([this] { return Run(); });
}

void CertificateRenewal::TakeUp(absl::StatusOr<Certificates> read, bool gone) {
  const Log& log = machine_.control().log();
  const std::string complaint(read.status().message());
  if (gone) {
    // `troupe run` deletes the directory as soon as the node has started, to protect the keys.
    if (complaint != complaint_) {
      log.Info("the directory of the certificates is gone; the old ones stay in use",
               {{"directory", directory_}});
    }
  } else if (!read.ok() && complaint != complaint_) {
    log.Warning("the new certificates cannot be used; the old ones stay in use",
                {{"reason", complaint}});
  }
  complaint_ = complaint;
  if (!read.ok() || *read == current_) return;
  current_ = *read;
  machine_.RenewCertificates(*std::move(read));
  log.Info("new certificates are in use", {{"directory", directory_}});
}

}  // namespace troupe
