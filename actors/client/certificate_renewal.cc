#include "troupe/actors/client/certificate_renewal.h"

#include <filesystem>
#include <utility>

#include "absl/status/statusor.h"
#include "troupe/runtime/reread.h"
#include "troupe/runtime/tls/certificate_notices.h"

namespace troupe {

kj::Promise<void> CertificateRenewal::Look() {
  using Found = absl::StatusOr<Certificates>;
  auto read = [directory = directory_, current = current_, check = check_]() -> Found {
    Found found = ReadCertificateFiles(directory);
    if (std::error_code error; !std::filesystem::exists(directory, error) && !error)
      return absl::NotFoundError("");
    if (!found.ok() || *found == current) return found;
    absl::Status checked = check(*found, directory);
    if (checked.ok()) checked = CheckRenewal(current, *found, directory);
    return checked.ok() ? found : Found(checked);
  };
  return Reread(machine_.control(), read, [this](Found found) { TakeUp(std::move(found)); });
}

kj::Promise<void> CertificateRenewal::Run() {
  return KeepRereading(machine_.control(), kPause, [this] { return Look(); });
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
