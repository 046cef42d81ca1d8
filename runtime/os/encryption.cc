#include "troupe/runtime/os/encryption.h"

#include <string>
#include <utility>

#include "kj/debug.h"

namespace troupe {
namespace {

// An encrypted stream that gives access to the descriptor of its socket, so that the kernel can be
// asked about the connection.
class TlsStream final : public kj::AsyncIoStream {
 public:
  TlsStream(kj::Own<kj::AsyncIoStream> stream, kj::Maybe<int> fd)
      : stream_(kj::mv(stream)), fd_(fd) {}

  kj::Promise<size_t> tryRead(void* buffer, size_t min_bytes, size_t max_bytes) override {
    return stream_->tryRead(buffer, min_bytes, max_bytes);
  }
  kj::Promise<void> write(const void* buffer, size_t size) override {
    return stream_->write(buffer, size);
  }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override {
    return stream_->write(pieces);
  }
  kj::Promise<void> whenWriteDisconnected() override { return stream_->whenWriteDisconnected(); }
  void shutdownWrite() override { stream_->shutdownWrite(); }
  void abortRead() override { stream_->abortRead(); }
  kj::Maybe<int> getFd() const override { return fd_; }

 private:
  kj::Own<kj::AsyncIoStream> stream_;
  const kj::Maybe<int> fd_;
};

Encrypted Identified(kj::AuthenticatedStream&& stream, kj::Maybe<int> fd) {
  auto& identity = kj::downcast<kj::TlsPeerIdentity>(*stream.peerIdentity);
  const std::string name = identity.getCommonName().cStr();
  return {kj::heap<TlsStream>(kj::mv(stream.stream), fd), name, name == kNodeCertificateName};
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
  const kj::Maybe<int> fd = stream->getFd();
  kj::AuthenticatedStream plain{kj::mv(stream), kj::UnknownPeerIdentity::newInstance()};
  auto encrypted = side == Side::kDialed ? Context().wrapClient(kj::mv(plain), kNodeCertificateName)
                                         : Context().wrapServer(kj::mv(plain));
  return encrypted.then(
      [fd](kj::AuthenticatedStream&& stream) { return Identified(kj::mv(stream), fd); });
}

kj::Promise<kj::Own<kj::AsyncIoStream>> Encryption::EncryptToService(
    kj::Own<kj::AsyncIoStream> stream, std::string name) {
  if (outside_.get() == nullptr) outside_ = kj::heap<kj::TlsContext>();
  auto kept = kj::heap<std::string>(std::move(name));
  auto encrypted = outside_->wrapClient(kj::mv(stream), kj::StringPtr(kept->c_str()));
  return encrypted.attach(kj::mv(kept));
}

}  // namespace troupe
