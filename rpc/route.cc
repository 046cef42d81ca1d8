#include "troupe/rpc/route.h"

#include "absl/strings/str_cat.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/relay_handshake.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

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

}  // namespace troupe
