#include "troupe/runtime/tls/tls_stream.h"

#include <openssl/err.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <string_view>

#include "kj/debug.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/socket_address.h"
#include "troupe/runtime/tls/wrong_protocol.h"

namespace troupe {
namespace {

// Bounds the buffer of each direction. From 128 KiB on, malloc() would ask the kernel for it.
constexpr size_t kTlsBatchBytes = 112 << 10;
constexpr size_t kTlsIdleBytes = 8 << 10;
// A public port has many connections, with short messages.
constexpr size_t kTlsPublicIdleBytes = 512;
constexpr size_t kTlsHandshakeBytes = 4 << 10;
constexpr size_t kTlsOverheadBytes = 512;  // What TLS usually adds to a batch.

constexpr size_t kHelloRandomAt = 11, kHelloRandomBytes = 32;  // In a ClientHello's record.
// A handshake takes two steps, or a few more if its bytes arrive in pieces. Only so many steps come
// before new handshakes, so that a peer gains nothing by sending single bytes.
constexpr int kStepsPreferred = 4;
constexpr int kReadsOfPlainHttpMax = 256;

}  // namespace

TlsStream::TlsStream(SharedTlsContext context, TlsRole role, kj::Own<kj::AsyncIoStream> socket)
    : socket_(kj::mv(socket)), session_(std::make_shared<TlsSession>(std::move(context), role)) {}

// Reads from the socket. The buffer is large only if many bytes have arrived already, so an idle
// connection holds little memory. An unauthenticated peer never gets a large buffer.
kj::Promise<void> TlsStream::Receive(size_t min_bytes) {
  int waiting = 0;
  if (flowing_ && session_->agreed()) {
    KJ_IF_MAYBE (fd, socket_->getFd()) ::ioctl(*fd, FIONREAD, &waiting);
  }
  const size_t least = !session_->agreed()                  ? kTlsHandshakeBytes
                       : session_->role == TlsRole::kPublic ? kTlsPublicIdleBytes
                                                            : kTlsIdleBytes;
  const size_t room = std::clamp<size_t>(waiting + 1, least, kTlsBatchBytes);
  auto& received = session_->received;
  if (received.size() != room) received = kj::heapArray<kj::byte>(room);
  return socket_->tryRead(received.begin(), min_bytes, room).then([this](size_t size) {
    if (peer_ != nullptr && peer_->fault() != nullptr) {
      Throw(kj::Exception(kj::Exception::Type::DISCONNECTED, __FILE__, __LINE__,
                          kj::str("the TLS peer's certificate ", peer_->fault())));
    }
    if (size == 0) Throw(KJ_EXCEPTION(DISCONNECTED, "the TLS peer has disconnected"));
    flowing_ = size == session_->received.size();
    session_->unread = session_->received.slice(0, size);
  });
}

kj::Promise<void> TlsStream::Flush() {
  if (session_->unsent.empty()) return kj::READY_NOW;
  auto written = socket_->write(session_->unsent.begin(), session_->unsent.size());
  return written.attach(kj::mv(session_->unsent));
}

kj::Promise<size_t> TlsStream::tryRead(void* buffer, size_t min_bytes, size_t max_bytes) {
  return Read({static_cast<kj::byte*>(buffer), max_bytes}, 0, std::max<size_t>(min_bytes, 1));
}

kj::Promise<size_t> TlsStream::Read(kj::ArrayPtr<kj::byte> buffer, size_t have, size_t min_bytes) {
  ERR_clear_error();
  while (have < buffer.size() && session_->error == nullptr) {
    size_t size = 0;
    const int result = SSL_get_error(
        ssl(), SSL_read_ex(ssl(), buffer.begin() + have, buffer.size() - have, &size));
    have += size;
    session_->moved_bytes += size;
    if (result == SSL_ERROR_ZERO_RETURN || (result == SSL_ERROR_WANT_READ && have >= min_bytes))
      return have;
    if (result == SSL_ERROR_WANT_READ)
      return Receive().then([=, this] { return Read(buffer, have, min_bytes); });
    if (result != SSL_ERROR_NONE) session_->error = session_->TakeError();
  }
  KJ_IF_MAYBE (error, session_->error) {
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
  session_->moved_bytes += left;
  session_->unsent.reserve(session_->unsent.size() + left + kTlsOverheadBytes);
  ERR_clear_error();
  for (size_t size = 0; true; left -= size, first = first.slice(size, first.size())) {
    for (; first.size() == 0 && rest.size() > 0; rest = rest.slice(1, rest.size())) first = rest[0];
    if (first.size() == 0) return Flush();
    if (left == 0) return Flush().then([=, this] { return Write(first, rest); });
    if (SSL_write_ex(ssl(), first.begin(), std::min(first.size(), left), &size) != 1)
      return session_->TakeError();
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

// ---- The handshake.

kj::Promise<void> TlsStream::Handshake(Encryption& loop) {
  Security& security = loop.security();
  auto agreed = session_->role == TlsRole::kDials
                    ? Dial()
                    : Accept(security.strangers, loop.inbox()).AsPromise();
  return agreed.then([this, &security] {
    if (SSL_get0_peer_certificate(ssl()) == nullptr) return;
    const auto* const chain = SSL_get0_verified_chain(ssl());
    std::vector<std::string> serials;
    const std::string name = CommonNameOf(*SSL_get0_peer_certificate(ssl()));
    absl::Time end = absl::InfiniteFuture();
    for (int i = 0; i < sk_X509_num(chain); ++i) {
      const X509& certificate = *sk_X509_value(chain, i);
      serials.push_back(SerialOf(certificate));
      end = std::min(end, EndOf(certificate));
    }
    peer_ = std::make_unique<CertificateStore::Peer>(security.certificates, getFd().orDefault(-1),
                                                     name, std::move(serials), end);
  });
}

kj::Promise<void> TlsStream::Dial() {
  session_->Step();
  if (session_->agreed()) return EndStep();
  return EndStep().then([this] { return Dial(); });
}

Task<void> TlsStream::Accept(StrangerThreads& strangers, Inbox& inbox) {
  using Queue = StrangerQueue;
  Queue::Work work{
      session_->role == TlsRole::kPublic ? Queue::Port::kPublic : Queue::Port::kCluster,
      CountedPart(SocketAddress::OfPeer(getFd().orDefault(-1)).ToString())};
  // At the cluster's port, the node has read the first bytes already, and the stream would return
  // only those. So wait for enough bytes to recognise a replayed hello.
  auto reading =
      Receive(work.port == Queue::Port::kPublic ? 1 : kHelloRandomAt + kHelloRandomBytes);
  co_await reading;
  const std::string_view hello(session_->unread.asChars().begin(), session_->unread.size());
  if (BeginsHttp(hello[0])) co_await RefusePlainHttp();
  if (hello.size() >= kHelloRandomAt + kHelloRandomBytes &&
      strangers.IsReplayed(hello.substr(kHelloRandomAt, kHelloRandomBytes))) {
    work.rank = Queue::Rank::kReplayed;
  }
  absl::Duration spent;
  for (int steps = 1; !session_->agreed(); ++steps) {
    auto stepping = strangers.Run(inbox, work, spent, [session = session_] {
      session->Step();
      return session->agreed() && (session->role == TlsRole::kPublic ||
                                   SSL_get0_peer_certificate(session->ssl()) != nullptr);
    });
    auto stepped = co_await Settled(stepping);
    if (!stepped.ok()) co_await Fail(kj::cp(stepped.error()));  // Cheaper than to throw.
    spent = stepped.value();
    auto ending = EndStep();
    co_await ending;
    if (work.rank == Queue::Rank::kReplayed) continue;
    work.rank = steps < kStepsPreferred ? Queue::Rank::kBegun : Queue::Rank::kNew;
  }
}

// Sends what a step has written, and receives what the next one needs.
kj::Promise<void> TlsStream::EndStep() {
  KJ_IF_MAYBE (error, session_->error) {
    // The alert tells the peer why.
    return Flush().catch_([](kj::Exception&&) {}).then([error]() -> kj::Promise<void> {
      return kj::cp(*error);
    });
  }
  if (session_->agreed()) return Flush();
  return Flush().then([this] { return Receive(); });
}

Task<void> TlsStream::RefusePlainHttp() {
  const std::string answer =
      LastHttpAnswer("400 Bad Request", "this port uses TLS: use https:// or wss://");
  auto writing = socket_->write(answer.data(), answer.size());
  co_await writing;
  socket_->shutdownWrite();
  // Reads the rest of the request, because closing a socket with unread bytes resets the
  // connection, and the peer might lose the answer.
  for (int i = 0; i < kReadsOfPlainHttpMax; ++i) {
    auto reading = socket_->tryRead(session_->received.begin(), 1, session_->received.size());
    const size_t size = co_await reading;
    if (size == 0) break;
  }
  auto why = KJ_EXCEPTION(FAILED, "the peer speaks plain HTTP, but this port uses TLS");
  co_await Fail(kj::mv(why));
}

}  // namespace troupe
