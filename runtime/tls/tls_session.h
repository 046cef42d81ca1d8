// TlsSession: OpenSSL's state of one connection, between two buffers.
//
// Does no I/O, so any thread can compute a step of the handshake. One thread at a time uses it.
#pragma once

#include <memory>
#include <string>

#include "kj/exception.h"
#include "kj/vector.h"
#include "troupe/runtime/tls/encryption.h"
#include "troupe/runtime/tls/tls_context.h"

namespace troupe {

class TlsSession {
 public:
  TlsSession(SharedTlsContext context, TlsRole role) : role(role), context_(std::move(context)) {}
  KJ_DISALLOW_COPY(TlsSession);

  // Takes the handshake as far as `unread` allows. Sets `error` if it fails.
  void Step();
  // Null before the first step, so that a peer which waits for its turn takes little memory.
  SSL* ssl() { return ssl_.get(); }
  bool agreed() const { return agreed_; }
  kj::Exception TakeError();  // Says why the last function of OpenSSL has failed.

  const TlsRole role;
  kj::Array<kj::byte> received;
  kj::ArrayPtr<const kj::byte> unread;  // A part of `received`.
  kj::Vector<kj::byte> unsent;
  kj::Maybe<kj::Exception> error;
  uint64_t moved_bytes = 0;  // Plaintext bytes that were read and written.

 private:
  static const BIO_METHOD* BufferMethods();
  static int OnCertificate(int verified, X509_STORE_CTX* verification);
  static void OnMessage(int sent, int, int type, const void*, size_t, SSL* ssl, void*);
  void Open();
  std::string WhyFailed();

  const SharedTlsContext context_;
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_{nullptr, SSL_free};
  bool agreed_ = false;
  // Handshake messages that came after the handshake, such as key updates.
  uint64_t late_messages_ = 0;
  std::string refusal_;  // Why this side has refused the peer.
};

}  // namespace troupe
