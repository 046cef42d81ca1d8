#include "troupe/public_port/socket/socket_server.h"

#include <utility>

#include "troupe/public_port/socket/socket_talk.h"
#include "troupe/public_port/worker/public_description.h"

namespace troupe {
namespace {

// A node that was marked down only because it was paused is back within so many looks.
constexpr int kUnreadyLooksMax = 4;
constexpr auto kLookAtNodeEvery = 150 * kj::MILLISECONDS;
constexpr size_t kSentAwayAtOnce = 64;
constexpr absl::Duration kDescriptionKept = absl::Seconds(1);  // Each new client asks for it.

}  // namespace

kj::Promise<void> SocketServer::Serve(websocket::Endpoint::Opening opening, std::string address,
                                      Seat& seat) {
  auto owned = kj::heap<websocket::Endpoint>(worker_.host, seat, std::move(opening));
  websocket::Endpoint& endpoint = *owned;
  auto talk = kj::heap<SocketTalk>(*this, endpoint, std::move(address), seat);
  auto talked = talk->Run().exclusiveJoin(endpoint.WhenClosed());
  return talked.attach(kj::mv(talk))
      .then([&endpoint] { return endpoint.Finish(); })
      .attach(kj::mv(owned));
}

kj::Promise<void> SocketServer::TurnAway(websocket::Endpoint::Opening opening, Seat& seat,
                                         const HttpReply& problem) {
  auto endpoint = kj::heap<websocket::Endpoint>(worker_.host, seat, std::move(opening));
  endpoint->Send({R"({"type":"error","problem":)", problem.body, "}"});
  endpoint->Close(websocket::CloseCode::kPolicyViolation, StatusText(problem.status).cStr());
  auto finished = endpoint->Finish();
  return finished.attach(kj::mv(endpoint));
}

Task<void> SocketServer::SendAllAway() {
  for (size_t left = sockets_.size(); left > 0 && !sockets_.empty(); --left) {
    sockets_.splice(sockets_.end(), sockets_, sockets_.begin());
    sockets_.back()->Refuse(0, sockets_.back()->Logged(NotReady()));
    if (left % kSentAwayAtOnce == 0) co_await worker_.host.timer().afterDelay(0 * kj::SECONDS);
  }
}

// A node that is cut off would answer pings, but no calls.
Task<void> SocketServer::WatchNode() {
  for (int unready = 0;;) {
    co_await worker_.host.timer().afterDelay(kLookAtNodeEvery);
    unready = worker_.shared.in_cluster || sockets_.empty() ? 0 : unready + 1;
    if (unready >= kUnreadyLooksMax) co_await SendAllAway();
  }
}

kj::Promise<HttpReply> SocketServer::Describe() {
  if (const absl::Time now = worker_.self.Now(); now - described_ > kDescriptionKept) {
    description_ = DescribePublic(worker_).fork();
    described_ = now;
  }
  return description_.addBranch();
}

}  // namespace troupe
