#include "troupe/runtime/certificates.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/read_file.h"
#include "troupe/runtime/tls/certificate_notices.h"
#include "troupe/runtime/tls/tls_context.h"

namespace troupe {
namespace {

absl::Status BadOwnCertificate(const std::string& directory, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat(directory, "/tls.crt ", why));
}

absl::StatusOr<Certificates> ReadAndCheck(const std::string& directory, CertificateCheck check) {
  auto read = ReadCertificateFiles(directory);
  if (!read.ok()) return read;
  if (auto checked = check(*read, directory); !checked.ok()) return checked;
  return read;
}

// Returns true if `next` is at least as new as `list`. The times of revocation lists have whole
// seconds, so of two lists from the same second, the longer one counts as newer.
bool Supersedes(X509_CRL* next, X509_CRL* list) {
  const auto size = [](X509_CRL* one) { return sk_X509_REVOKED_num(X509_CRL_get_REVOKED(one)); };
  const int order =
      ASN1_TIME_compare(X509_CRL_get0_lastUpdate(next), X509_CRL_get0_lastUpdate(list));
  return order > 0 || (order == 0 && size(next) >= size(list));
}

// Returns true if `next` would admit a revoked certificate again by mistake. A revocation may only
// be dropped by a newer list of its authority, or together with that authority.
bool ForgetsRevocations(const Certificates& current, const Certificates& next) {
  if (std::ranges::includes(SerialsRevokedBy(next.revoked), SerialsRevokedBy(current.revoked)))
    return false;
  return std::ranges::any_of(RevocationListsIn(current.revoked), [&next](const auto& list) {
    auto successors = RevocationListsIn(next.revoked);
    std::erase_if(successors,
                  [&](const auto& one) { return X509_CRL_cmp(one.get(), list.get()) != 0; });
    const auto is_issuer = [&](const auto& one) {
      return X509_NAME_cmp(X509_get_subject_name(one.get()), X509_CRL_get_issuer(list.get())) == 0;
    };
    if (successors.empty()) return std::ranges::any_of(CertificatesIn(next.authority), is_issuer);
    return std::ranges::none_of(successors,
                                [&](const auto& one) { return Supersedes(one.get(), list.get()); });
  });
}

}  // namespace

absl::StatusOr<Certificates> ReadCertificateFiles(const std::string& directory) {
  Certificates read;
  for (auto [file, text] :
       {std::pair{"ca.crt", &read.authority}, std::pair{"tls.crt", &read.certificate},
        std::pair{"tls.key", &read.key}, std::pair{"ca.crl", &read.revoked}}) {
    const std::string path = absl::StrCat(directory, "/", file);
    std::error_code error;
    if (text == &read.revoked && !std::filesystem::exists(path, error) && !error) continue;
    auto pem = ReadFile(path);
    if (!pem.ok()) return pem.status();
    // A file is empty while it is being copied. An empty revocation list would admit revoked peers.
    if (pem->empty()) return absl::UnavailableError(path + " is empty");
    *text = *std::move(pem);
  }
  return read;
}

// This does not verify the certificate against ca.crt, because a client's certificate may come from
// another authority than those of the nodes.
absl::Status CheckCertificates(const Certificates& certificates, const std::string& directory) {
  const auto context = ClusterContext(certificates, directory + "/");
  if (!context.ok()) return context.status();
  const X509List shown = CertificatesIn(certificates.certificate);
  if (auto why = WhyNotValidNow(*shown[0]); !why.empty()) {
    // This may pass, because a machine's clock is often wrong just after its boot.
    return absl::UnavailableError(BadOwnCertificate(directory, why).message());
  }
  for (const auto& certificate : shown) {
    if ((*context)->revoked.contains(SerialOf(*certificate))) {
      return BadOwnCertificate(directory, "is revoked by ca.crl");
    }
  }
  return absl::OkStatus();
}

absl::Status CheckNodeCertificates(const Certificates& certificates, const std::string& directory) {
  if (auto checked = CheckCertificates(certificates, directory); !checked.ok()) return checked;
  const X509List shown = CertificatesIn(certificates.certificate);
  const std::string name = CommonNameOf(*shown[0]);
  if (name != kNodeCertificateName ||
      X509_check_host(shown[0].get(), kNodeCertificateName, 0, 0, nullptr) != 1) {
    return BadOwnCertificate(
        directory,
        absl::StrCat("is the certificate of \"", name,
                     "\", and not one of a node: its common name and a DNS name must be ",
                     kNodeCertificateName));
  }
  const X509List authorities = CertificatesIn(certificates.authority);
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    const VerifiedChain verified = VerifyChain(shown, authorities, purpose);
    if (verified.error.empty()) continue;
    absl::Status bad =
        BadOwnCertificate(directory, "would be refused by the nodes: " + verified.error);
    // An authority may begin later than a certificate that it has signed, or have been renewed.
    const bool may_pass = std::ranges::any_of(
        verified.chain, [](const auto& one) { return !WhyNotValidNow(*one).empty(); });
    return may_pass ? absl::UnavailableError(bad.message()) : bad;
  }
  return absl::OkStatus();
}

absl::Status CheckRenewal(const Certificates& current, const Certificates& next,
                          const std::string& directory) {
  if (!current.revoked.empty() && next.revoked.empty()) {
    return absl::InvalidArgumentError(
        directory + "/ca.crl is gone, which would let the revoked in: copy it back");
  }
  if (ForgetsRevocations(current, next)) {
    return absl::InvalidArgumentError(directory +
                                      "/ca.crl is older than the one in use: copy the newest");
  }
  const auto why_not = [](const Certificates& files) {
    return VerifyChain(CertificatesIn(files.certificate), CertificatesIn(files.authority),
                       X509_PURPOSE_SSL_CLIENT)
        .error;
  };
  const std::string why = why_not(next);
  if (why.empty() || !why_not(current).empty()) return absl::OkStatus();
  return BadOwnCertificate(directory, "would be refused by the nodes: " + why);
}

absl::StatusOr<Certificates> ReadCertificates(const std::string& directory) {
  return ReadAndCheck(directory, CheckCertificates);
}

absl::StatusOr<Certificates> ReadNodeCertificates(const std::string& directory) {
  return ReadAndCheck(directory, CheckNodeCertificates);
}

}  // namespace troupe
