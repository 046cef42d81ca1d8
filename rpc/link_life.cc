// Part of class Link: delivers received frames, and ends a link that no longer works.
#include <utility>

#include "troupe/rpc/link.h"
#include "troupe/rpc/link_rpc.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Decides when this side asks for a sign of life, and how long it waits for the answer. The side
// that accepted the link asks later, so that normally only the dialer asks. A client gets more time
// to answer than a node, because a client program may not run its event loop for a while.
PulseOptions OptionsOf(const Introduction& peer, Side side) {
  PulseOptions options;
  if (side == Side::kAccepted) options.idle += options.idle / 2;
  if (peer.role == Role::kClient) options.silent = absl::Minutes(1);
  return options;
}

}  // namespace

Link::Link(Host& host, std::unique_ptr<FrameStream> stream, Introduction peer, Side side) noexcept
    : host_(host),
      stream_(std::move(stream)),
      peer_(std::move(peer)),
      pulse_(OptionsOf(peer_, side)) {}

Link::~Link() noexcept(false) = default;

LinkRpc& Link::rpc() {
  if (rpc_.get() == nullptr) rpc_ = kj::heap<LinkRpc>(*stream_);
  return *rpc_;
}

void Link::Start(Receiver& receiver) {
  receiver_ = &receiver;
  running_ = ReadAll()
                 .exclusiveJoin(Watch())
                 .then([this](Ending&& end) {
                   // The receiver may destroy this link, and with it the promise that is running
                   // this code. A promise must not be destroyed by its own code, so detach it
                   // first.
                   auto running = kj::mv(running_);
                   running.detach([](kj::Exception&&) {});
                   rpc_ = nullptr;
                   receiver_->OnEnd(*this, end.how, std::move(end.detail));
                 })
                 .eagerlyEvaluate([](kj::Exception&& e) { KJ_LOG(ERROR, "link receiver", e); });
}

kj::Promise<Link::Ending> Link::ReadAll() {
  return stream_->Run(*this).then(
      [] {
        return Ending{LinkEnd::kClosed, "closed"};
      },
      [](kj::Exception&& e) {
        const bool reset = e.getType() == kj::Exception::Type::DISCONNECTED;
        return Ending{reset ? LinkEnd::kReset : LinkEnd::kMalformed, Words(e)};
      });
}

void Link::OnFrame(kj::Own<Frame> frame) {
  if (frame->kind() == wire::KIND_SIGN) {
    if (frame->header<wire::Sign>().getQuestion()) SendSign(/*question=*/false);
    return;
  }
  KJ_REQUIRE(frame->kind() >= kFirstNews,
             "the peer sent a kind of frame that may not follow the hello", frame->kind());
  receiver_->OnFrame(*this, kj::mv(frame));
}

void Link::SendSign(bool question) {
  capnp::MallocMessageBuilder message;
  message.initRoot<wire::Sign>().setQuestion(question);
  stream_->Send(wire::KIND_SIGN, message);
}

// ---- Checks that the link still works (docs/protocol.md P1.8)

kj::Promise<Link::Ending> Link::Watch() {
  enum class Woken : uint8_t { kByTime, kBySending };
  const absl::Duration wait = pulse_.wait();
  auto woken = host_.timer().afterDelay(ToKj(wait)).then([] { return Woken::kByTime; });
  if (wait > kPulseLook) {
    woken = woken.exclusiveJoin(stream_->NextSend().then([] { return Woken::kBySending; }));
  }
  return woken.then([this](Woken by) -> kj::Promise<Ending> {
    if (by == Woken::kBySending) {
      pulse_.OnSent();
    } else if (auto end = Look()) {
      return std::move(*end);
    }
    return Watch();
  });
}

std::optional<Link::Ending> Link::Look() {
  LinkPulse::Seen seen{stream_->bytes_read(), {}};
  if (!pulse_.IsNew(seen.read)) seen.delivery = host_.network().DeliveryOf(stream_->raw());
  switch (pulse_.Look(seen)) {
    case LinkPulse::Verdict::kWell:
      return std::nullopt;
    case LinkPulse::Verdict::kAsk:
      SendSign(/*question=*/true);
      return std::nullopt;
    case LinkPulse::Verdict::kBroken:
      host_.network().ResetWhenDropped(stream_->raw());
      return Ending{LinkEnd::kSilent,
                    "nothing that is sent arrives any more; the network may be cut, or a firewall "
                    "or NAT has forgotten the connection"};
    case LinkPulse::Verdict::kSilent:
      host_.network().ResetWhenDropped(stream_->raw());
      return Ending{LinkEnd::kSilent,
                    "the other side takes what is sent, but has not answered for too long"};
  }
  return std::nullopt;
}

}  // namespace troupe
