// Encryption: encrypts the connections of one event loop with TLS 1.3 (RFC 8446), by OpenSSL.
// Use it only on that event loop.
#pragma once

#include <string>

#include "kj/async-io.h"
#include "kj/compat/tls.h"
#include "troupe/runtime/network.h"
#include "troupe/runtime/os/security.h"

namespace troupe {

// The first three are for the cluster's port, and only the third admits a peer without certificate.
enum class TlsRole : uint8_t { kDials, kAccepts, kAcceptsAnyone, kPublic };

class Encryption {
 public:
  // `security` must outlive this object and the promises that it returns.
  explicit Encryption(Security& security) : security_(security) {}
  KJ_DISALLOW_COPY(Encryption);

  Security& security() { return security_; }
  bool on() const { return security_.certificates.Get() != nullptr; }
  // See Network::Encrypt().
  kj::Promise<Encrypted> Encrypt(kj::Own<kj::AsyncIoStream> stream, TlsRole role);
  // See Network::EncryptToService().
  kj::Promise<kj::Own<kj::AsyncIoStream>> EncryptToService(kj::Own<kj::AsyncIoStream> stream,
                                                           std::string name);

 private:
  Security& security_;
  kj::Own<kj::TlsContext> outside_;  // For services outside the cluster. Null before the first one.
};

}  // namespace troupe
