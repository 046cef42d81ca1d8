#include "troupe/runtime/tls/encryption.h"

#include <string>
#include <utility>

#include "kj/debug.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/tls/tls_stream.h"

namespace troupe {

Security* SecurityOf(Host& host) {
  Encryption* const encryption = host.network().encryption();
  return encryption == nullptr ? nullptr : &encryption->security();
}

kj::Promise<Encrypted> Encryption::Encrypt(kj::Own<kj::AsyncIoStream> socket, TlsRole role) {
  KJ_REQUIRE(on(), "this process has no certificates");
  auto stream = kj::heap<TlsStream>(security_.certificates.Get(), role, kj::mv(socket));
  auto agreed = stream->Handshake(*this);
  return agreed.then([role, stream = kj::mv(stream)]() mutable {
    const X509* const peer = SSL_get0_peer_certificate(stream->ssl());
    if (peer == nullptr && role == TlsRole::kAcceptsAnyone) return Encrypted{kj::mv(stream), ""};
    KJ_REQUIRE(peer != nullptr && SSL_get_verify_result(stream->ssl()) == X509_V_OK,
               "the TLS peer has no trusted certificate");
    const std::string name = CommonNameOf(*peer);
    KJ_REQUIRE(!name.empty(), "the TLS peer's certificate has no common name");
    return Encrypted{kj::mv(stream), name, name == kNodeCertificateName};
  });
}

}  // namespace troupe
