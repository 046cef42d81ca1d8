// Encryption: encrypts the connections of one event loop with TLS 1.3 (RFC 8446), by OpenSSL.
// Use it only on that event loop.
#pragma once

#include <string>

#include "kj/async-io.h"
#include "kj/compat/tls.h"
#include "troupe/runtime/inbox.h"
#include "troupe/runtime/network.h"
#include "troupe/runtime/tls/security.h"

namespace troupe {

// The first three are for the cluster's port, and only the third admits a peer without certificate.
enum class TlsRole : uint8_t { kDials, kAccepts, kAcceptsAnyone, kPublic };

class Encryption {
 public:
  // `inbox` is that of the event loop. Both must outlive this object and the promises that it
  // returns.
  Encryption(Security& security, Inbox& inbox) : security_(security), inbox_(inbox) {}
  KJ_DISALLOW_COPY(Encryption);

  Security& security() { return security_; }
  Inbox& inbox() { return inbox_; }
  bool on() const { return security_.certificates.Get() != nullptr; }
  // See Network::Encrypt().
  kj::Promise<Encrypted> Encrypt(kj::Own<kj::AsyncIoStream> stream, TlsRole role);
  // See Network::EncryptToService().
  kj::Promise<kj::Own<kj::AsyncIoStream>> EncryptToService(kj::Own<kj::AsyncIoStream> stream,
                                                           std::string name);

 private:
  Security& security_;
  Inbox& inbox_;
  kj::Own<kj::TlsContext> outside_;  // For services outside the cluster. Null before the first one.
};

}  // namespace troupe
