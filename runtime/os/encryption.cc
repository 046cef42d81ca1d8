#include "troupe/runtime/os/encryption.h"

#include <openssl/err.h>

#include <string>
#include <utility>

#include "kj/debug.h"
#include "troupe/runtime/os/openssl_owned.h"
#include "troupe/runtime/os/tls_stream.h"

namespace troupe {
namespace {

// Both sides must show a certificate of the one authority. No session is resumed.
bool Configure(SSL_CTX* context, const Certificates& certificates) {
  const auto chain = ReadingFrom(certificates.certificate);
  const auto next = [&chain] {
    return OpenSslOwned<X509>(PEM_read_bio_X509(chain.get(), nullptr, nullptr, nullptr));
  };
  const auto no_password = [](char*, int, int, void*) { return 0; };
  const OpenSslOwned<EVP_PKEY> key(
      PEM_read_bio_PrivateKey(ReadingFrom(certificates.key).get(), nullptr, no_password, nullptr));
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  bool ok = SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 &&
            SSL_CTX_set_num_tickets(context, 0) == 1 &&
            X509_STORE_add_cert(SSL_CTX_get_cert_store(context),
                                CertificateIn(certificates.authority).get()) == 1 &&
            SSL_CTX_use_certificate(context, next().get()) == 1 &&
            SSL_CTX_use_PrivateKey(context, key.get()) == 1;
  while (const auto issuer = next()) ok = ok && SSL_CTX_add1_chain_cert(context, issuer.get()) == 1;
  ERR_clear_error();
  return ok;
}

std::string NameOfPeer(SSL* ssl) {
  const X509* const peer = SSL_get0_peer_certificate(ssl);
  KJ_REQUIRE(peer != nullptr && SSL_get_verify_result(ssl) == X509_V_OK,
             "the TLS peer has no trusted certificate");
  const auto* const subject = X509_get_subject_name(peer);
  const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  unsigned char* text = nullptr;
  const int size = index < 0
                       ? -1
                       : ASN1_STRING_to_UTF8(
                             &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
  KJ_DEFER(OPENSSL_free(text));
  KJ_REQUIRE(size > 0, "the TLS peer's certificate has no common name");
  return {text, text + size};
}

}  // namespace

SSL_CTX& Encryption::Context() {
  auto newest = certificates_.Get();
  KJ_REQUIRE(newest != nullptr, "this process has no certificates");
  if (newest == used_) return *context_;
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  KJ_REQUIRE(context != nullptr && Configure(context.get(), *newest),
             "OpenSSL refuses the certificates of this process");
  used_ = std::move(newest);
  return *(context_ = std::move(context));
}

kj::Promise<Encrypted> Encryption::Encrypt(kj::Own<kj::AsyncIoStream> socket, Side side) {
  auto stream = kj::heap<TlsStream>(Context(), kj::mv(socket));
  if (side == Side::kAccepted) {
    SSL_set_accept_state(stream->ssl());
  } else {
    SSL_set_connect_state(stream->ssl());
    KJ_REQUIRE(
        X509_VERIFY_PARAM_set1_host(SSL_get0_param(stream->ssl()), kNodeCertificateName, 0) == 1);
  }
  auto agreed = stream->Handshake();
  return agreed.then([stream = kj::mv(stream)]() mutable {
    const std::string name = NameOfPeer(stream->ssl());
    return Encrypted{kj::mv(stream), name, name == kNodeCertificateName};
  });
}

kj::Promise<kj::Own<kj::AsyncIoStream>> Encryption::EncryptToService(
    kj::Own<kj::AsyncIoStream> stream, std::string name) {
  if (outside_.get() == nullptr) outside_ = kj::heap<kj::TlsContext>();
  auto kept = kj::heap<std::string>(std::move(name));
  auto encrypted = outside_->wrapClient(kj::mv(stream), kj::StringPtr(kept->c_str()));
  return encrypted.attach(kj::mv(kept));
}

}  // namespace troupe
