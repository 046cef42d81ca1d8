#include "troupe/rpc/route.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kRelayTextBytesMax = 1024;  // Room for a sentence with two names and an address.

Task<Dialed> AskRelay(Host& host, Route route, absl::Duration limit) {
  auto dialing = host.network().Dial(route.address, limit);
  auto dialed = co_await dialing;
  if (dialed.outcome != DialOutcome::kConnected) co_await Fail(Disconnected(dialed.detail));
  const Preamble preamble = MakePreamble(LinkKind::kRelay, 0, host.network().encrypts());
  auto writing = dialed.stream->write(preamble.bytes, sizeof preamble.bytes);
  co_await writing;
  RelayHandshake handshake(*dialed.stream);
  co_await handshake.Begin(host, Side::kDialed);
  auto asking = handshake.Say(absl::StrCat(route.cluster.ToString(), "/", route.node));
  co_await asking;
  const std::string refusal = co_await handshake.Hear();
  if (!refusal.empty()) co_await Fail(Disconnected(refusal));
  co_return kj::mv(dialed);
}

}  // namespace

kj::Promise<Dialed> DialRoute(Host& host, const Route& route, absl::Duration limit) {
  if (route.is_direct()) return host.network().Dial(route.address, limit);
  return host.timer()
      .timeoutAfter(ToKj(limit), AskRelay(host, route, limit).AsPromise())
      .catch_([](kj::Exception&& e) {
        return Dialed{DialOutcome::kUnreachable, {}, Words(e)};
      });
}

Task<void> RelayHandshake::Begin(Host& host, Side side) {
  if (!host.network().encrypts()) co_return;
  auto encrypting = host.network().Encrypt(kj::mv(stream_), side);
  auto encrypted = co_await encrypting;
  stream_ = kj::mv(encrypted.stream);
}

Task<void> RelayHandshake::Say(std::string text) {
  const size_t size = std::min(text.size(), kRelayTextBytesMax);
  text.insert(0, 1, static_cast<char>(size >> 8));
  text.insert(0, 1, static_cast<char>(size));
  auto writing = stream_->write(text.data(), 2 + size);
  co_await writing;
}

Task<std::string> RelayHandshake::Hear() {
  kj::byte length[2];
  auto reading = stream_->read(length, sizeof length);
  co_await reading;
  const size_t size = length[0] | length[1] << 8;
  if (size > kRelayTextBytesMax) co_await Fail(Failed("the peer sent a text that is too long"));
  std::string text(size, '\0');
  if (size == 0) co_return text;
  reading = stream_->read(text.data(), size);
  co_await reading;
  co_return text;
}

}  // namespace troupe
