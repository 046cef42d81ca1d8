// Encryption: encrypts the connections of one event loop with TLS 1.3 (RFC 8446), by OpenSSL.
// Use it only on that event loop.
#pragma once

#include <string>

#include "kj/async-io.h"
#include "troupe/runtime/inbox.h"
#include "troupe/runtime/network.h"
#include "troupe/runtime/tls/security.h"

namespace troupe {

// The part that this process has in a handshake. At the cluster's port, kDials and kAccepts require
// a certificate of the peer, and kAcceptsAnyone checks one if it is shown. At a port for browsers,
// kPublic asks for none.
enum class TlsRole : uint8_t { kDials, kAccepts, kAcceptsAnyone, kPublic };

class Encryption {
 public:
  // `inbox` belongs to the event loop. It and `security` must outlive this object and the promises
  // that it returns.
  Encryption(Security& security, Inbox& inbox) : security_(security), inbox_(inbox) {}
  KJ_DISALLOW_COPY(Encryption);

  Security& security() { return security_; }
  Inbox& inbox() { return inbox_; }
  bool on() const { return security_.certificates.Get() != nullptr; }
  // See Network::Encrypt().
  kj::Promise<Encrypted> Encrypt(kj::Own<kj::AsyncIoStream> stream, TlsRole role);

 private:
  Security& security_;
  Inbox& inbox_;
};

}  // namespace troupe
