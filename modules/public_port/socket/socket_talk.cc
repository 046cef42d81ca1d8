#include "troupe/public_port/socket/socket_talk.h"

#include <algorithm>
#include <utility>

#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr auto kSocketHelloLimit = 10 * kj::SECONDS;
constexpr size_t kSocketHelloBytesMax = kUserTokenBytesMax + 1024;
// A socket that is not read says so within the sum of these two, which must be below a second.
constexpr absl::Duration kSayWaitEvery = absl::Milliseconds(700);
constexpr absl::Duration kSocketPauseMax = absl::Milliseconds(150);

}  // namespace

SocketTalk::SocketTalk(SocketServer& server, websocket::Endpoint& endpoint, std::string address,
                       Seat& seat)
    : server_(server),
      self_{worker_, endpoint, std::move(address)},
      listed_(server.sockets_.insert(server.sockets_.end(), &self_)),
      seat_(seat),
      deadline_(timer_.afterDelay(kSocketHelloLimit)
                    .then([this] { self_.Refuse(0, Problem(408, "expected a hello within 10 s")); })
                    .eagerlyEvaluate(nullptr)) {
  endpoint.on_fault = [this](websocket::CloseCode code, std::string_view why) {
    using enum PublicReason;
    const PublicReason reason = code == websocket::CloseCode::kTryAgain ? kTooSlow
                                : code == websocket::CloseCode::kTooBig ? kTooLarge
                                                                        : kMalformed;
    worker_.refusals.Note({reason, std::string(why)}, self_.client());
  };
}

SocketTalk::~SocketTalk() noexcept(false) {
  self_.endpoint.on_fault = nullptr;
  server_.sockets_.erase(listed_);
  seat_.EndStream();
  if (self_.endpoint.peer_has_left()) standing_.LeaveAll();
}

kj::Promise<void> SocketTalk::Run() {
  if (self_.endpoint.closed()) return kj::READY_NOW;
  const size_t bytes_max = self_.user ? worker_.options.limits.body_bytes : kSocketHelloBytesMax;
  return self_.endpoint.Receive(bytes_max).then([this](websocket::Received&& frame) {
    return OnFrame(std::move(frame)).AsPromise().then([this] { return Run(); });
  });
}

Task<void> SocketTalk::OnFrame(websocket::Received frame) {
  // The first frame is the hello, for which the connection has paid. If it had to wait for the rate
  // of its address, an anonymous client could keep out the users behind its router.
  if (std::exchange(has_read_, true)) co_await Pay(PublicLimits::CostOf(frame.data.size()));
  if (frame.kind != websocket::Received::Kind::kText || self_.CloseIfExpired()) co_return;
  co_await Take(frame.data);
}

Task<void> SocketTalk::Take(const std::string& json) {
  SocketMessage message = SocketMessage::Read(json);
  if (!message.mistake.empty()) co_return self_.Refuse(message, Problem(400, message.mistake));
  if ((message.type == SocketRequest::kHello) != (self_.user == nullptr))
    co_return self_.Refuse(0, Problem(400, R"(expected {"type":"hello"} first, and only once)"));
  if (message.parts) self_.endpoint.SplitLongMessages();
  if (message.clock) self_.endpoint.NotePeerClock(*message.clock);
  auto done = Do(message).AsPromise().exclusiveJoin(KeepSayingWait());
  auto outcome = co_await Settled(done);
  if (!outcome.ok()) {
    const kj::Exception& error = outcome.error();  // Its words are not for the public.
    self_.Refuse(message, ProblemOf(TroupeError(error.getType(), Words(error)), false));
  }
}

Task<void> SocketTalk::Do(SocketMessage& message) {
  switch (message.type) {
    case SocketRequest::kHello:
      return Hello(message);
    case SocketRequest::kToken:
      return Renew(message);
    case SocketRequest::kPing:
      self_.endpoint.Send({R"({"type":"pong"})"});
      break;
    case SocketRequest::kSchema:
      return server_.Describe().then([this, id = message.id](HttpReply&& reply) {
        reply.status == 200 ? self_.Answer(id, reply.body) : self_.Refuse(id, std::move(reply));
      });
    case SocketRequest::kCall:
    case SocketRequest::kPublish:
      return Call(message);
    case SocketRequest::kSubscribe:
    case SocketRequest::kJoin:
      return AddStanding(message);
    case SocketRequest::kUnsubscribe:
    case SocketRequest::kLeave:
      standing_.End(message.id);
      break;
  }
  return kj::READY_NOW;
}

Task<void> SocketTalk::Call(SocketMessage& message) {
  co_await WaitForFanOut();
  for (absl::Duration pause = absl::Milliseconds(1); !calls_.has_room(); pause *= 2) {
    SayWait();
    co_await timer_.afterDelay(ToKj(std::min(pause, kSocketPauseMax)));
  }
  co_await calls_.Begin(message);
}

Task<void> SocketTalk::AddStanding(const SocketMessage& message) {
  co_await Pay(Subscriptions::kCostOfOne);
  if (message.type == SocketRequest::kJoin) co_await WaitForFanOut();  // OnJoin() may publish.
  co_await standing_.Add(message);
}

// ---- Tokens

// Resolves to null if it has closed the connection.
Task<SharedUser> SocketTalk::FindUser(const std::string& token) {
  auto identified = worker_.users.Identify(token, self_.address);
  auto found = co_await Settled(identified);
  if (!found.ok()) {
    self_.Refuse(0, worker_.refusals.OfToken(found.error(), self_.client()));
    co_return nullptr;
  }
  const SharedUser user = found.value();
  if (!worker_.bans.loaded() && !user->is_anonymous()) co_await worker_.bans.WhenLoaded();
  const auto refusal = worker_.bans.WhyShutOut(*user);
  if (!refusal) co_return user;
  self_.Refuse(0, worker_.refusals.Refuse(*refusal, {user->name, self_.address}));
  co_return nullptr;
}

Task<void> SocketTalk::Hello(const SocketMessage& message) {
  const SharedUser user = co_await FindUser(message.token);
  if (user == nullptr) co_return;
  self_.owner = Owner(user->name, self_.address);
  seat_.Identify(worker_.self.Now(), self_.owner);
  // The hello is never refused for a rate: if the user cannot pay for it, the address has.
  if (self_.owner.is_user()) worker_.limits.Take(worker_.self.Now(), self_.owner);
  if (const auto why = seat_.BeginStream())
    co_return self_.Refuse(0, worker_.refusals.Refuse(*why, {user->name, self_.address}));
  online_.emplace(worker_.shared.online, user->name);
  self_.resumable = !message.session.empty();
  self_.session = self_.resumable ? message.session : worker_.host.RandomId().ToString();
  if (self_.resumable) self_.connection = message.connection;
  Welcome(user, message.token);
}

Task<void> SocketTalk::Renew(const SocketMessage& message) {
  co_await Pay(standing_.size());
  const SharedUser user = co_await FindUser(message.token);
  if (user == nullptr) co_return;
  if (user->name != self_.user->name || user->issuer != self_.user->issuer)
    co_return self_.Refuse(
        0, self_.Logged({PublicReason::kForbidden, "member token: expected one of the same user"}));
  Welcome(user, message.token);
  co_await standing_.JudgeAgain();
}

void SocketTalk::Welcome(SharedUser user, const std::string& token) {
  Json welcome = Json::Object({{"type", "welcome"}});
  if (!user->is_anonymous()) welcome.Add({{"user", user->name}});
  const absl::Duration left = user->expires - ClusterClock::Of(worker_.host).Now();
  if (left != absl::InfiniteDuration()) welcome.Add({{"expires", absl::ToDoubleSeconds(left)}});
  welcome.Add({{"calls", SocketCalls::kOpenMax}, {"bytes", worker_.options.limits.body_bytes}});
  self_.endpoint.Send({welcome.text()});
  self_.user = std::move(user);
  deadline_ = WatchExpiry().eagerlyEvaluate(nullptr);
  // Each token of the socket has an id of its own, and only the newest one counts.
  thrown_out_ = worker_.bans.WhenDisconnected(*self_.user)
                    .exclusiveJoin(worker_.users.WhenSignedOut(self_.user, token))
                    .then([this](Refusal&& why) {
                      self_.Refuse(0, self_.Logged(why));
                      standing_.LeaveAll();  // Without the grace time of a lost connection.
                    })
                    .eagerlyEvaluate(nullptr);
}

kj::Promise<void> SocketTalk::WatchExpiry() {
  if (self_.CloseIfExpired()) return kj::READY_NOW;
  const absl::Duration left = self_.user->expires - ClusterClock::Of(worker_.host).Now();
  const auto pause = std::clamp(left, absl::Milliseconds(1), absl::Minutes(1));  // Clocks jump.
  return timer_.afterDelay(ToKj(pause)).then([this] { return WatchExpiry(); });
}

// ---- Slowing down

Task<void> SocketTalk::Pay(size_t requests) {
  return WaitWhileRefused(
      [this, requests] { return worker_.limits.Take(worker_.self.Now(), self_.owner, requests); });
}

Task<void> SocketTalk::WaitForFanOut() {
  return WaitWhileRefused(
      [this] { return worker_.limits.WhyNoFanOut(worker_.self.Now(), self_.owner); });
}

// The pauses grow, because thousands of sockets may wait for the rate of one address.
Task<void> SocketTalk::WaitWhileRefused(std::function<std::optional<Refusal>()> attempt) {
  constexpr absl::Duration kFirstPause = absl::Milliseconds(20);
  for (absl::Duration least = kFirstPause;; least *= 2) {
    const auto refusal = attempt();
    if (!refusal) co_return;
    if (least == kFirstPause) worker_.refusals.Note(*refusal, self_.client());
    SayWait();
    const absl::Duration pause = std::min(std::max(refusal->wait, least), kSocketPauseMax);
    co_await timer_.afterDelay(ToKj(pause));
  }
}

// The client's ping may be among what is not read, and it must not take this node for dead.
void SocketTalk::SayWait() {
  const absl::Time now = worker_.self.Now();
  if (now - said_wait_ < kSayWaitEvery) return;
  said_wait_ = now;
  self_.endpoint.Send({R"({"type":"wait"})"});
}

kj::Promise<void> SocketTalk::KeepSayingWait() {
  return timer_.afterDelay(ToKj(kSocketPauseMax)).then([this] {
    SayWait();
    return KeepSayingWait();
  });
}

}  // namespace troupe
