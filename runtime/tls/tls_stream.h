// TlsStream: a stream that OpenSSL encrypts, over any other stream.
//
// KJ's own TLS moves 8 KiB at a time through two more buffers. This one moves many records with one
// system call, and has large buffers only while bytes are in them. Used on one event loop only. One
// read and one write may be under way; after cancelling either, destroy the stream. Errors:
// DISCONNECTED if the connection breaks or is cut short, FAILED if the peer does not keep to TLS.
#pragma once

#include <openssl/ssl.h>

#include <memory>

#include "kj/async-io.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/tls/tls_session.h"

namespace troupe {

class TlsStream final : public kj::AsyncIoStream {
 public:
  TlsStream(SharedTlsContext context, TlsRole role, kj::Own<kj::AsyncIoStream> socket);
  KJ_DISALLOW_COPY(TlsStream);

  SSL* ssl() { return session_->ssl(); }
  // Must succeed before anything is read or written. The accepting side computes on the threads
  // for unauthenticated peers. `loop` belongs to the calling thread, and must outlive the stream.
  kj::Promise<void> Handshake(Encryption& loop);

  kj::Promise<size_t> tryRead(void* buffer, size_t min_bytes, size_t max_bytes) override;
  kj::Promise<void> write(const void* buffer, size_t size) override;
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override;
  kj::Promise<void> whenWriteDisconnected() override { return socket_->whenWriteDisconnected(); }
  void shutdownWrite() override;
  void abortRead() override { socket_->abortRead(); }
  kj::Maybe<int> getFd() const override { return socket_->getFd(); }

 private:
  using Bytes = kj::ArrayPtr<const kj::byte>;

  kj::Promise<void> Dial();
  Task<void> Accept(StrangerThreads& strangers, Inbox& inbox);
  kj::Promise<void> EndStep();
  Task<void> RefusePlainHttp();
  kj::Promise<void> Receive(size_t min_bytes = 1);
  kj::Promise<void> Flush();
  kj::Promise<size_t> Read(kj::ArrayPtr<kj::byte> buffer, size_t have, size_t min_bytes);
  kj::Promise<void> Write(Bytes first, kj::ArrayPtr<const Bytes> rest);

  kj::Own<kj::AsyncIoStream> socket_;
  const std::shared_ptr<TlsSession> session_;     // A step of the handshake may outlive the stream.
  std::unique_ptr<CertificateStore::Peer> peer_;  // Null if the peer has shown no certificate.
  bool flowing_ = false;  // The last read of the socket suggests that more bytes wait.
  kj::Maybe<kj::Promise<void>> shutdown_;
};

}  // namespace troupe
