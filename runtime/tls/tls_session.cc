#include "troupe/runtime/tls/tls_session.h"

#include <openssl/err.h>

#include <algorithm>
#include <cstring>

#include "kj/debug.h"

namespace troupe {
namespace {

// With a few bytes, a peer can ask for new keys, which the event loop has to compute. So a peer may
// do that only this often, and once more for each MiB of traffic.
constexpr uint64_t kLateMessagesFree = 32;
constexpr uint64_t kBytesPerLateMessage = 1 << 20;

}  // namespace

const BIO_METHOD* TlsSession::BufferMethods() {
  static const BIO_METHOD* const kMethods = [] {
    BIO_METHOD* methods = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "troupe");
    BIO_meth_set_read(methods, [](BIO* bio, char* out, int room) {
      auto& self = *static_cast<TlsSession*>(BIO_get_data(bio));
      BIO_clear_retry_flags(bio);
      if (!self.refusal_.empty()) return -1;
      const size_t size = std::min<size_t>(self.unread.size(), room);
      if (size == 0) {
        BIO_set_retry_read(bio);
        return -1;
      }
      std::memcpy(out, self.unread.begin(), size);
      self.unread = self.unread.slice(size, self.unread.size());
      return static_cast<int>(size);
    });
    BIO_meth_set_write(methods, [](BIO* bio, const char* in, int size) {
      static_cast<TlsSession*>(BIO_get_data(bio))->unsent.addAll(kj::arrayPtr(in, size).asBytes());
      return size;
    });
    BIO_meth_set_ctrl(
        methods, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
    return methods;
  }();
  return kMethods;
}

int TlsSession::OnCertificate(int verified, X509_STORE_CTX* verification) {
  const auto* ssl = static_cast<SSL*>(
      X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto& self = *static_cast<TlsSession*>(BIO_get_data(SSL_get_rbio(ssl)));
  if (verified == 1) {
    const X509& certificate = *X509_STORE_CTX_get_current_cert(verification);
    if (!self.context_->revoked.contains(SerialOf(certificate))) return 1;
    X509_STORE_CTX_set_error(verification, X509_V_ERR_CERT_REVOKED);
  }
  self.refusal_ = WhyNotVerified(*verification);
  return 0;
}

void TlsSession::OnMessage(int sent, int, int type, const void* bytes, size_t size, SSL* ssl,
                           void*) {
  if (type != (sent ? SSL3_RT_ALERT : SSL3_RT_HANDSHAKE)) return;
  auto& self = *static_cast<TlsSession*>(BIO_get_data(SSL_get_rbio(ssl)));
  if (sent) {
    // OpenSSL answers each request to renegotiate with a mere warning, so a peer could repeat it
    // without end.
    if (size == 2 && static_cast<const kj::byte*>(bytes)[1] == SSL_AD_NO_RENEGOTIATION)
      self.refusal_ = "it wants to negotiate again";
  } else if (++self.late_messages_ > kLateMessagesFree + self.moved_bytes / kBytesPerLateMessage) {
    self.refusal_ = "it changes its keys too often";
  }
}

void TlsSession::Open() {
  ssl_.reset(SSL_new(context_->ssl.get()));
  BIO* const buffers = ssl_ == nullptr ? nullptr : BIO_new(BufferMethods());
  KJ_REQUIRE(buffers != nullptr, "OpenSSL has no memory");
  BIO_set_data(buffers, this);
  BIO_set_init(buffers, 1);
  SSL_set_bio(ssl(), buffers, buffers);
  if (role != TlsRole::kPublic) {
    const int required = role == TlsRole::kAcceptsAnyone ? 0 : SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    SSL_set_verify(ssl(), SSL_VERIFY_PEER | required, OnCertificate);
  }
  if (role != TlsRole::kDials) return SSL_set_accept_state(ssl());
  SSL_set_connect_state(ssl());
  KJ_REQUIRE(SSL_set1_host(ssl(), kNodeCertificateName) == 1);
}

void TlsSession::Step() {
  if (ssl_ == nullptr) Open();
  ERR_clear_error();
  const int result = SSL_get_error(ssl(), SSL_do_handshake(ssl()));
  agreed_ = result == SSL_ERROR_NONE;
  if (agreed_) {
    SSL_set_msg_callback(ssl(), OnMessage);
  } else if (result != SSL_ERROR_WANT_READ) {
    error = TakeError();
  }
}

std::string TlsSession::WhyFailed() {
  if (!refusal_.empty()) return "the TLS peer is refused: " + refusal_;
  const std::string refused = "the TLS peer refuses the certificate of this process";
  switch (ERR_GET_REASON(ERR_peek_error())) {
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return refused + ": it has expired, or its authority has";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
      return refused + ": it is revoked";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return refused + ": it does not know the authority";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:  // TLS has no alerts of their own for these.
      return refused + ": it is not yet valid by the peer's clock, or has another name";
    case SSL_R_WRONG_VERSION_NUMBER:
      return "the peer does not use TLS: give certificates to both sides, or to neither";
    default:
      return "TLS has failed: " + TakeOpenSslError();
  }
}

kj::Exception TlsSession::TakeError() {
  KJ_DEFER(ERR_clear_error());
  return {kj::Exception::Type::FAILED, __FILE__, __LINE__, kj::heapString(WhyFailed().c_str())};
}

}  // namespace troupe
