// Encryption: encrypts the connections of one event loop with TLS 1.3 (RFC 8446), by OpenSSL.
// Use it only on that event loop.
#pragma once

#include <openssl/ssl.h>

#include <memory>

#include "kj/async-io.h"
#include "kj/compat/tls.h"
#include "troupe/runtime/certificates.h"
#include "troupe/runtime/network.h"

namespace troupe {

class Encryption {
 public:
  // `certificates` must outlive this object and the promises that it returns.
  explicit Encryption(const CertificateStore& certificates) : certificates_(certificates) {}
  KJ_DISALLOW_COPY(Encryption);

  bool on() const { return certificates_.Get() != nullptr; }
  // See Network::Encrypt().
  kj::Promise<Encrypted> Encrypt(kj::Own<kj::AsyncIoStream> stream, Side side);
  // See Network::EncryptToService().
  kj::Promise<kj::Own<kj::AsyncIoStream>> EncryptToService(kj::Own<kj::AsyncIoStream> stream,
                                                           std::string name);

 private:
  SSL_CTX& Context();

  const CertificateStore& certificates_;
  std::shared_ptr<const Certificates> used_;  // The certificates that `context_` has.
  std::shared_ptr<SSL_CTX> context_;
  kj::Own<kj::TlsContext> outside_;  // For services outside the cluster. Null before the first one.
};

}  // namespace troupe
