// CertificateStore: the certificates that all threads of a machine use. Thread-safe.
//
// New certificates are used for new connections. An open connection ends if the peer's certificate
// is revoked or expires, or if its authority is no longer trusted. A peer that has renewed its
// certificate meanwhile connects again at once.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "troupe/runtime/certificates.h"

namespace troupe {

struct TlsContext;

class CertificateStore {
 public:
  // The other end of an open connection. Must be destroyed before `socket` is closed.
  class Peer {
   public:
    // `chain` has the SerialOf() of each certificate in the peer's chain. `end` is the time at
    // which the first of them expires.
    Peer(CertificateStore& store, int socket, std::string name, std::vector<std::string> chain,
         absl::Time end);
    ~Peer();
    // Why the store has shut the socket down, or null.
    const char* fault() const { return fault_; }

   private:
    friend CertificateStore;
    void EndIfDistrusted();
    void End(const char* fault);

    CertificateStore& store_;
    const int socket_;
    const std::string name_;
    const std::vector<std::string> chain_;
    const absl::Time end_;
    std::atomic<const char*> fault_ = nullptr;
  };

  void Set(const Certificates& certificates);     // Throws unless CheckCertificates() accepts them.
  std::shared_ptr<const TlsContext> Get() const;  // Null if the machine has no certificates.

  // Ends the connections of peers whose certificates have expired.
  void EndExpired(absl::Time now);
  // These two record what Notices() reports: when a certificate expires, and why new files were
  // refused.
  void NoteEnd(const std::string& certificate, absl::Time end);
  // Returns true if the reason has changed.
  bool NoteRefusal(const std::string& files, const std::string& reason);
  absl::Time FirstEnd() const;
  std::vector<std::string> Notices(absl::Time now) const;

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const TlsContext> context_;
  std::set<Peer*> peers_;
  std::map<std::string, absl::Time> ends_;
  std::map<std::string, std::string> refusals_;
};

}  // namespace troupe
