#include "troupe/runtime/tls/certificate_store.h"

#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "troupe/runtime/tls/certificate_notices.h"
#include "troupe/runtime/tls/security.h"
#include "troupe/runtime/tls/tls_context.h"

namespace troupe {

constexpr size_t kExpiringClientsNamed = 5;

CertificateStore::Peer::Peer(CertificateStore& store, int socket, std::string name,
                             std::vector<std::string> chain, absl::Time end)
    : store_(store), socket_(socket), name_(std::move(name)), chain_(std::move(chain)), end_(end) {
  const std::lock_guard lock(store_.mutex_);
  store_.peers_.insert(this);
  EndIfDistrusted();  // The revocation list may have changed during the handshake.
}

CertificateStore::Peer::~Peer() {
  const std::lock_guard lock(store_.mutex_);
  store_.peers_.erase(this);
}

void CertificateStore::Peer::EndIfDistrusted() {
  const auto is_in = [this](const std::set<std::string>& serials) {
    return std::ranges::any_of(chain_, [&](const auto& one) { return serials.contains(one); });
  };
  if (is_in(store_.context_->revoked)) return End("is revoked");
  if (!is_in(store_.context_->authorities)) End("is of an authority that is not in ca.crt");
}

void CertificateStore::Peer::End(const char* fault) {
  if (fault_.exchange(fault) == nullptr) ::shutdown(socket_, SHUT_RDWR);
}

void CertificateStore::EndExpired(absl::Time now) {
  const std::lock_guard lock(mutex_);
  for (Peer* peer : peers_) {
    if (peer->end_ < now) peer->End("has expired");
  }
}

void CertificateStore::Set(const Certificates& certificates) {
  auto made = ClusterContext(certificates, "");
  KJ_REQUIRE(made.ok(), "the certificates cannot be used", made.status().ToString());
  const std::lock_guard lock(mutex_);
  context_ = *std::move(made);
  ends_["the certificate of this node"] = context_->end;
  ends_["the certificate of this node's authority"] = context_->authority_end;
  for (Peer* peer : peers_) peer->EndIfDistrusted();
}

std::shared_ptr<const TlsContext> CertificateStore::Get() const {
  const std::lock_guard lock(mutex_);
  return context_;
}

void CertificateStore::NoteEnd(const std::string& certificate, absl::Time end) {
  const std::lock_guard lock(mutex_);
  ends_[certificate] = end;
}

bool CertificateStore::NoteRefusal(const std::string& files, const std::string& reason) {
  const std::lock_guard lock(mutex_);
  return std::exchange(refusals_[files], reason) != reason;
}

absl::Time CertificateStore::FirstEnd() const {
  const std::lock_guard lock(mutex_);
  absl::Time first = absl::InfiniteFuture();
  for (const auto& [certificate, end] : ends_) first = std::min(first, end);
  return first;
}

std::vector<std::string> CertificateStore::Notices(absl::Time now) const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> notices;
  for (const auto& [certificate, end] : ends_) {
    if (end - now > kRenewBefore) continue;
    notices.push_back(absl::StrCat(certificate, end < now ? " has expired on " : " expires on ",
                                   UtcText(end), ": renew it"));
  }
  std::set<std::pair<absl::Time, std::string>> clients;
  for (const Peer* peer : peers_) {
    if (peer->name_ == kNodeCertificateName) continue;  // Each node reports its own certificate.
    if (peer->end_ - now <= kRenewBefore) clients.emplace(peer->end_, peer->name_);
    if (clients.size() > kExpiringClientsNamed) clients.erase(std::prev(clients.end()));
  }
  for (const auto& [end, name] : clients) {
    notices.push_back(absl::StrCat("the certificate with which client ", name,
                                   " has connected expires on ", UtcText(end), ": renew it"));
  }
  for (const auto& [files, reason] : refusals_) {
    if (!reason.empty()) notices.push_back(reason);
  }
  return notices;
}

std::vector<std::string> CertificateNotices(Host& host) {
  Security* const security = SecurityOf(host);
  if (security == nullptr) return {};
  return security->certificates.Notices(host.clock().WallNow());
}

uint32_t TrustFingerprint(Host& host) {
  Security* const security = SecurityOf(host);
  const SharedTlsContext context = security != nullptr ? security->certificates.Get() : nullptr;
  return context ? context->trust : 0;
}

void EndExpiredPeers(Host& host) {
  SecurityOf(host)->certificates.EndExpired(host.clock().WallNow());
}

void NoteRefusedRenewal(Host& host, const std::string& files, const std::string& reason) {
  const std::string notice =
      reason.empty() ? "" : "the old certificates stay in use, because " + reason;
  if (!SecurityOf(host)->certificates.NoteRefusal(files, notice) || reason.empty()) return;
  host.log().Warning("the new certificates cannot be used; the old ones stay in use",
                     {{"reason", reason}});
}

}  // namespace troupe
