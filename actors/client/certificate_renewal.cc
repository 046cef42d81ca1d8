#include "troupe/actors/client/certificate_renewal.h"

#include <filesystem>
#include <span>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "troupe/runtime/data_directory.h"
#include "troupe/runtime/reread.h"
#include "troupe/runtime/tls/certificate_notices.h"

namespace troupe {
namespace {

constexpr char kRevocationsFile[] = "revocations";  // In the data directory: a copy of ca.crl.

}  // namespace

absl::Status CertificateRenewal::RememberRevocations() {
  if (machine_.data_directory() == nullptr) return absl::OkStatus();
  const auto stored = machine_.data_directory()->Read(kRevocationsFile);
  absl::Status checked = stored.status();
  if (absl::IsUnavailable(checked)) return checked;
  Certificates before = current_;
  before.revoked.clear();
  if (stored.ok() && stored->has_value()) {
    before.revoked.assign(reinterpret_cast<const char*>((*stored)->data()), (*stored)->size());
    checked = CheckRenewal(before, current_, directory_);
  }
  if (!checked.ok()) {
    return absl::FailedPreconditionError(absl::StrCat(
        checked.message(), ". If the earlier revocations are meant to end, delete the ", "file \"",
        kRevocationsFile, "\" in the data directory"));
  }
  stored_revocations_ = before.revoked;
  StoreRevocations().wait(machine_.wait_scope());
  return absl::OkStatus();
}

// A full disk must not delay a revocation. So the list is in use before it is stored, and the next
// Look() tries again after an error.
kj::Promise<void> CertificateRenewal::StoreRevocations() {
  if (!stored_revocations_ || *stored_revocations_ == current_.revoked) return kj::READY_NOW;
  const auto bytes = std::as_bytes(std::span(current_.revoked));
  return machine_.data_directory()
      ->Write(kRevocationsFile, {bytes.begin(), bytes.end()})
      .then([this, lists = current_.revoked] { stored_revocations_ = lists; },
            [](kj::Exception&&) {});
}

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
  return Reread(machine_.control(), read, [this](Found found) { TakeUp(std::move(found)); })
      .then([this] { return StoreRevocations(); });
}

kj::Promise<void> CertificateRenewal::Run() {
  return KeepRereading(machine_.control(), kPause, [this] { return Look(); });
}

void CertificateRenewal::TakeUp(absl::StatusOr<Certificates> read) {
  Host& host = machine_.control();
  EndExpiredPeers(host);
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
