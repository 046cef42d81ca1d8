// TlsStream: the handshake.
#include <algorithm>
#include <string_view>

#include "kj/debug.h"
#include "troupe/runtime/counted_part.h"
#include "troupe/runtime/os/tls_stream.h"
#include "troupe/runtime/socket_address.h"
#include "troupe/runtime/wrong_protocol.h"

namespace troupe {
namespace {

constexpr size_t kHelloRandomAt = 11, kHelloRandomBytes = 32;  // In a ClientHello's record.
// A handshake takes two steps, or a few more if its bytes arrive in pieces. Later steps line up.
constexpr int kStepsPreferred = 4;
constexpr int kReadsOfPlainHttpMax = 256;

}  // namespace

kj::Promise<void> TlsStream::Handshake(Security& security) {
  auto agreed = session_->role == TlsRole::kDials ? Dial() : Accept(security.strangers).AsPromise();
  return agreed.then([this, &security] {
    if (SSL_get0_peer_certificate(ssl()) == nullptr) return;
    const auto* const chain = SSL_get0_verified_chain(ssl());
    std::vector<std::string> serials;
    const std::string name = CommonNameOf(*SSL_get0_peer_certificate(ssl()));
    const bool is_node = name == kNodeCertificateName;
    absl::Time end = absl::InfiniteFuture();
    for (int i = 0; i < sk_X509_num(chain); ++i) {
      const X509& certificate = *sk_X509_value(chain, i);
      serials.push_back(SerialOf(certificate));
      if (!is_node) end = std::min(end, EndOf(certificate));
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

Task<void> TlsStream::Accept(StrangerThreads& strangers) {
  using Queue = StrangerQueue;
  Queue::Work work{
      session_->role == TlsRole::kPublic ? Queue::Port::kPublic : Queue::Port::kCluster,
      CountedPart(SocketAddress::OfPeer(getFd().orDefault(-1)).ToString())};
  // At the cluster's port, the first bytes were read before and come by themselves.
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
    auto stepping = strangers.Run(work, spent, [session = session_] {
      session->Step();
      return session->agreed() && (session->role == TlsRole::kPublic ||
                                   SSL_get0_peer_certificate(session->ssl()) != nullptr);
    });
    auto stepped = co_await Settled(stepping);
    if (!stepped.ok()) co_await Fail(kj::cp(stepped.exception()));  // Cheaper than to throw.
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
  // To close a socket with unread bytes could destroy the answer.
  for (int i = 0; i < kReadsOfPlainHttpMax; ++i) {
    auto reading = socket_->tryRead(session_->received.begin(), 1, session_->received.size());
    const size_t size = co_await reading;
    if (size == 0) break;
  }
  auto why = KJ_EXCEPTION(FAILED, "the peer speaks plain HTTP, but this port uses TLS");
  co_await Fail(kj::mv(why));
}

}  // namespace troupe
