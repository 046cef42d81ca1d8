// CertificateStore: the certificates that all threads of a machine use. Thread-safe.
//
// New certificates are used for new connections. An open one ends if its peer is revoked, and that
// of a client also when it expires or loses its authority. Nodes keep their links then, so that a
// forgotten renewal costs no state.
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
    // `chain` has the SerialOf() of its certificates, and `end` is their first. A node has none.
    Peer(CertificateStore& store, int socket, std::string name, std::vector<std::string> chain,
         absl::Time end);
    ~Peer();
    const char* fault() const { return fault_; }  // Unless it is null, the socket is shut down.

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
  std::shared_ptr<const TlsContext> Get() const;  // Null if the machine has none.

  void EndExpired(absl::Time now);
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
