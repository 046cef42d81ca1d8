// CertificateStore: the certificates that all threads of a machine use. Thread-safe.
//
// New certificates are used for new connections. An open one ends only if its peer is revoked.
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
    // `chain` has the SerialOf() of its certificates.
    Peer(CertificateStore& store, int socket, std::vector<std::string> chain);
    ~Peer();
    bool revoked() const { return revoked_; }  // Then the socket is shut down, too.

   private:
    friend CertificateStore;
    void EndIfRevoked();

    CertificateStore& store_;
    const int socket_;
    const std::vector<std::string> chain_;
    std::atomic<bool> revoked_ = false;
  };

  void Set(const Certificates& certificates);     // Throws unless CheckCertificates() accepts them.
  std::shared_ptr<const TlsContext> Get() const;  // Null if the machine has none.

  void NoteEnd(const std::string& certificate, absl::Time end);
  bool NoteRefusal(const std::string& files, const std::string& reason);  // True if it is new.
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
