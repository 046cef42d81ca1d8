#include "troupe/runtime/os/encryption.h"

#include <string>
#include <utility>

#include "kj/debug.h"
#include "troupe/runtime/os/batching_stream.h"

namespace troupe {
namespace {

// Smaller writes gain little from a batch.
constexpr size_t kBatchedWriteBytesMin = 16 << 10;

// An encrypted stream that gives access to the descriptor of its socket, so that the kernel can be
// asked about the connection.
class TlsStream final : public kj::AsyncIoStream {
 public:
  // `stream` owns `socket`.
  TlsStream(kj::Own<kj::AsyncIoStream> stream, BatchingStream& socket)
      : stream_(kj::mv(stream)), socket_(socket) {}

  kj::Promise<size_t> tryRead(void* buffer, size_t min_bytes, size_t max_bytes) override {
    return stream_->tryRead(buffer, min_bytes, max_bytes);
  }
  kj::Promise<void> write(const void* buffer, size_t size) override {
    return Batched(size, [&] { return stream_->write(buffer, size); });
  }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override {
    size_t size = 0;
    for (const auto piece : pieces) size += piece.size();
    return Batched(size, [&] { return stream_->write(pieces); });
  }
  kj::Promise<void> whenWriteDisconnected() override { return stream_->whenWriteDisconnected(); }
  void shutdownWrite() override { stream_->shutdownWrite(); }
  void abortRead() override { stream_->abortRead(); }
  kj::Maybe<int> getFd() const override { return socket_.getFd(); }

 private:
  // Encryption only adds bytes, so the socket gets at least `size` of them.
  kj::Promise<void> Batched(size_t size, auto write) {
    if (size < kBatchedWriteBytesMin) return write();
    auto sent = socket_.Expect(size);
    return write().then([sent = kj::mv(sent)]() mutable { return kj::mv(sent); });
  }

  kj::Own<kj::AsyncIoStream> stream_;
  BatchingStream& socket_;
};

Encrypted Identified(kj::AuthenticatedStream&& stream, BatchingStream& socket) {
  auto& identity = kj::downcast<kj::TlsPeerIdentity>(*stream.peerIdentity);
  const std::string name = identity.getCommonName().cStr();
  socket.ReadAhead();  // Only now, so that a stranger gets no buffer.
  return {kj::heap<TlsStream>(kj::mv(stream.stream), socket), name, name == kNodeCertificateName};
}

}  // namespace

kj::TlsContext& Encryption::Context() {
  auto newest = certificates_.Get();
  if (newest == used_) return *context_;
  KJ_REQUIRE(newest != nullptr, "this process has no certificates");
  const kj::TlsCertificate authority(kj::StringPtr(newest->authority.c_str()));
  const kj::TlsKeypair own{kj::TlsPrivateKey(kj::StringPtr(newest->key.c_str())),
                           kj::TlsCertificate(kj::StringPtr(newest->certificate.c_str()))};
  kj::TlsContext::Options options;
  options.useSystemTrustStore = false;
  options.trustedCertificates = {&authority, 1};
  options.verifyClients = true;
  options.defaultKeypair = own;
  // Forbids all versions of TLS before 1.3. KJ 0.9 has no option for that, so this uses a trick.
  // The cipher list applies only to the older versions. "PSK" limits them to ciphers that need a
  // pre-shared key. This process has no such key, so their handshakes always fail.
  options.cipherList = "PSK";
  context_ = kj::heap<kj::TlsContext>(kj::mv(options));
  used_ = std::move(newest);
  return *context_;
}

kj::Promise<Encrypted> Encryption::Encrypt(kj::Own<kj::AsyncIoStream> stream, Side side) {
  auto batching = kj::heap<BatchingStream>(kj::mv(stream));
  auto& socket = *batching;
  kj::AuthenticatedStream plain{kj::mv(batching), kj::UnknownPeerIdentity::newInstance()};
  auto encrypted = side == Side::kDialed ? Context().wrapClient(kj::mv(plain), kNodeCertificateName)
                                         : Context().wrapServer(kj::mv(plain));
  return encrypted.then(
      [&socket](kj::AuthenticatedStream&& stream) { return Identified(kj::mv(stream), socket); });
}

kj::Promise<kj::Own<kj::AsyncIoStream>> Encryption::EncryptToService(
    kj::Own<kj::AsyncIoStream> stream, std::string name) {
  if (outside_.get() == nullptr) outside_ = kj::heap<kj::TlsContext>();
  auto kept = kj::heap<std::string>(std::move(name));
  auto encrypted = outside_->wrapClient(kj::mv(stream), kj::StringPtr(kept->c_str()));
  return encrypted.attach(kj::mv(kept));
}

}  // namespace troupe
