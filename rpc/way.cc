#include "troupe/rpc/way.h"

#include "absl/strings/str_cat.h"
#include "troupe/rpc/door_talk.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

Task<Dialed> AskDoor(Host& host, Way way, absl::Duration limit) {
  auto dialing = host.network().Dial(way.address, limit);
  auto dialed = co_await dialing;
  if (dialed.outcome != DialOutcome::kConnected) co_await Fail(Disconnected(dialed.detail));
  const Preamble preamble = MakePreamble(LinkKind::kDoor, 0, host.network().encrypts());
  auto writing = dialed.stream->write(preamble.bytes, sizeof preamble.bytes);
  co_await writing;
  DoorTalk talk(*dialed.stream);
  co_await talk.Begin(host, Side::kDialed);
  auto asking = talk.Say(absl::StrCat(way.cluster.ToString(), "/", way.node));
  co_await asking;
  const std::string refusal = co_await talk.Hear();
  if (!refusal.empty()) co_await Fail(Disconnected(refusal));
  co_return kj::mv(dialed);
}

}  // namespace

kj::Promise<Dialed> DialWay(Host& host, const Way& way, absl::Duration limit) {
  if (way.is_direct()) return host.network().Dial(way.address, limit);
  return host.timer()
      .timeoutAfter(ToKj(limit), AskDoor(host, way, limit).AsPromise())
      .catch_([](kj::Exception&& e) {
        return Dialed{DialOutcome::kUnreachable, {}, Words(e)};
      });
}

}  // namespace troupe
