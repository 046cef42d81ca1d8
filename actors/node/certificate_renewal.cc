#include "troupe/actors/node/certificate_renewal.h"

#include <filesystem>
#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "troupe/runtime/certificate_notices.h"

namespace troupe {

kj::Promise<void> CertificateRenewal::Look() {
  // The thread that reads the files may still run when this object is gone. So the thread writes to
  // a shared result, not to this object.
  auto found = std::make_shared<absl::StatusOr<Certificates>>();
  return machine_
      .Offload([directory = directory_, current = current_, check = check_, found] {
        *found = ReadCertificateFiles(directory);
        if (std::error_code error; !std::filesystem::exists(directory, error) && !error) {
          *found = absl::NotFoundError("");
        } else if (found->ok() && **found != current) {
          absl::Status checked = check(**found, directory);
          if (checked.ok()) checked = CheckRenewal(current, **found, directory);
          if (!checked.ok()) *found = checked;
        }
      })
      .then([this, found] { TakeUp(std::move(*found)); });
}

kj::Promise<void> CertificateRenewal::Run() {
  return machine_.control().timer().afterDelay(kPause).then([this] { return Look(); }).then([this] {
    return Run();
  });
}

void CertificateRenewal::TakeUp(absl::StatusOr<Certificates> read) {
  Host& host = machine_.control();
  EndExpiredClients(host);
  // `troupe run` deletes the directory as soon as the node has started, to protect the keys.
  if (!std::exchange(gone_, absl::IsNotFound(read.status())) && gone_) {
    host.log().Info("the directory of the certificates is gone; the old ones stay in use",
                    {{"directory", directory_}});
  }
  NoteRefusedRenewal(host, directory_, std::string(read.status().message()));
  if (!read.ok() || *read == current_) return;
  current_ = *std::move(read);
  machine_.RenewCertificates(current_);
  host.log().Info("new certificates are in use", {{"directory", directory_}});
}

}  // namespace troupe
