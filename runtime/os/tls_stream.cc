#include "troupe/runtime/os/tls_stream.h"

#include <openssl/err.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <cstring>

#include "kj/debug.h"

namespace troupe {
namespace {

// Bounds the buffer of each direction. From 128 KiB on, malloc() would ask the kernel for it.
constexpr size_t kTlsBatchBytes = 112 << 10;
constexpr size_t kTlsIdleBytes = 8 << 10;
constexpr size_t kTlsOverheadBytes = 512;  // Of the records in a batch, usually.

}  // namespace

const BIO_METHOD* TlsStream::BufferMethods() {
  static const BIO_METHOD* const kMethods = [] {
    BIO_METHOD* methods = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "troupe");
    BIO_meth_set_read(methods, [](BIO* bio, char* out, int room) {
      Bytes& unread = static_cast<TlsStream*>(BIO_get_data(bio))->unread_;
      const size_t size = std::min<size_t>(unread.size(), room);
      size == 0 ? BIO_set_retry_read(bio) : BIO_clear_retry_flags(bio);
      if (size == 0) return -1;
      std::memcpy(out, unread.begin(), size);
      unread = unread.slice(size, unread.size());
      return static_cast<int>(size);
    });
    BIO_meth_set_write(methods, [](BIO* bio, const char* in, int size) {
      static_cast<TlsStream*>(BIO_get_data(bio))->unsent_.addAll(kj::arrayPtr(in, size).asBytes());
      return size;
    });
    BIO_meth_set_ctrl(
        methods, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
    return methods;
  }();
  return kMethods;
}

TlsStream::TlsStream(SSL_CTX& context, kj::Own<kj::AsyncIoStream> socket)
    : socket_(kj::mv(socket)), ssl_(SSL_new(&context), SSL_free) {
  BIO* const buffers = ssl_ == nullptr ? nullptr : BIO_new(BufferMethods());
  KJ_REQUIRE(buffers != nullptr, "OpenSSL has no memory");
  BIO_set_data(buffers, this);
  BIO_set_init(buffers, 1);
  SSL_set_bio(ssl(), buffers, buffers);
}

kj::Exception TlsStream::TakeError() {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  const long verdict = SSL_get_verify_result(ssl());
  return {kj::Exception::Type::FAILED, __FILE__, __LINE__,
          verdict != X509_V_OK
              ? kj::str("TLS peer's certificate is not trusted: ",
                        X509_verify_cert_error_string(verdict))
              : kj::str("TLS has failed: ", reason != nullptr ? reason : "the session has ended")};
}

// Only bytes that have arrived get a large buffer, so no read waits with one. Strangers get none.
kj::Promise<void> TlsStream::Receive() {
  int waiting = 0;
  if (flowing_ && SSL_is_init_finished(ssl())) {
    KJ_IF_MAYBE (fd, socket_->getFd()) ::ioctl(*fd, FIONREAD, &waiting);
  }
  const size_t room = std::clamp<size_t>(waiting + 1, kTlsIdleBytes, kTlsBatchBytes);
  if (received_.size() != room) received_ = kj::heapArray<kj::byte>(room);
  return socket_->tryRead(received_.begin(), 1, room).then([this](size_t size) {
    if (size == 0)
      kj::throwFatalException(KJ_EXCEPTION(DISCONNECTED, "the TLS peer has disconnected"));
    flowing_ = size == received_.size();
    unread_ = received_.slice(0, size);
  });
}

kj::Promise<void> TlsStream::Flush() {
  if (unsent_.empty()) return kj::READY_NOW;
  auto written = socket_->write(unsent_.begin(), unsent_.size());
  return written.attach(kj::mv(unsent_));
}

kj::Promise<void> TlsStream::Handshake() {
  ERR_clear_error();
  const int result = SSL_get_error(ssl(), SSL_do_handshake(ssl()));
  if (result == SSL_ERROR_NONE) return Flush();
  if (result == SSL_ERROR_WANT_READ)
    return Flush().then([this] { return Receive(); }).then([this] { return Handshake(); });
  // The alert tells the peer why.
  auto fail = [error = TakeError()]() -> kj::Promise<void> { return kj::cp(error); };
  return Flush().catch_([](kj::Exception&&) {}).then(kj::mv(fail));
}

kj::Promise<size_t> TlsStream::tryRead(void* buffer, size_t min_bytes, size_t max_bytes) {
  return Read({static_cast<kj::byte*>(buffer), max_bytes}, 0, std::max<size_t>(min_bytes, 1));
}

kj::Promise<size_t> TlsStream::Read(kj::ArrayPtr<kj::byte> buffer, size_t have, size_t min_bytes) {
  ERR_clear_error();
  while (have < buffer.size() && read_error_ == nullptr) {
    size_t size = 0;
    const int result = SSL_get_error(
        ssl(), SSL_read_ex(ssl(), buffer.begin() + have, buffer.size() - have, &size));
    have += size;
    if (result == SSL_ERROR_ZERO_RETURN || (result == SSL_ERROR_WANT_READ && have >= min_bytes))
      return have;
    if (result == SSL_ERROR_WANT_READ)
      return Receive().then([=, this] { return Read(buffer, have, min_bytes); });
    if (result != SSL_ERROR_NONE) read_error_ = TakeError();
  }
  KJ_IF_MAYBE (error, read_error_) {
    if (have < min_bytes) return kj::cp(*error);
  }
  return have;
}

kj::Promise<void> TlsStream::write(const void* buffer, size_t size) {
  return Write({static_cast<const kj::byte*>(buffer), size}, nullptr);
}

kj::Promise<void> TlsStream::write(kj::ArrayPtr<const Bytes> pieces) {
  auto kept = kj::heapArray<Bytes>(pieces);
  auto written = Write(nullptr, kept);
  return written.attach(kj::mv(kept));
}

kj::Promise<void> TlsStream::Write(Bytes first, kj::ArrayPtr<const Bytes> rest) {
  size_t left = first.size();
  for (size_t i = 0; i < rest.size() && left < kTlsBatchBytes; ++i) left += rest[i].size();
  left = std::min(left, kTlsBatchBytes);
  unsent_.reserve(unsent_.size() + left + kTlsOverheadBytes);
  ERR_clear_error();
  for (size_t size = 0; true; left -= size, first = first.slice(size, first.size())) {
    for (; first.size() == 0 && rest.size() > 0; rest = rest.slice(1, rest.size())) first = rest[0];
    if (first.size() == 0) return Flush();
    if (left == 0) return Flush().then([=, this] { return Write(first, rest); });
    if (SSL_write_ex(ssl(), first.begin(), std::min(first.size(), left), &size) != 1)
      return TakeError();
  }
}

void TlsStream::shutdownWrite() {
  if (shutdown_ != nullptr) return;
  SSL_shutdown(ssl());
  ERR_clear_error();
  shutdown_ = kj::evalNow([this] {
                return Flush();
              }).then([this] {
                  socket_->shutdownWrite();
                }).eagerlyEvaluate([](kj::Exception&&) {});  // The peer is gone already.
}

}  // namespace troupe
