#include "troupe/public_port/server/public_server.h"

#include <utility>

#include "absl/strings/str_join.h"
#include "troupe/http/http.h"
#include "troupe/http/server/http_origins.h"
#include "troupe/public_port/server/foreign_pages.h"
#include "troupe/public_port/server/user_request.h"
#include "troupe/public_port/socket/upgrade.h"
#include "troupe/public_port/worker/public_description.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kPublicHeadBytes = 16 << 10;
// Reading so much can cost as much as a request.
constexpr size_t kBytesPerUncounted = 2 << 10;
constexpr size_t kUncountedPerSecond = 1000;  // Takes a few percent of a core.
// A page is only copied, which takes much less time than writing as many bytes of JSON.
constexpr size_t kPageBytesPerByte = 8;
constexpr absl::Duration kPaceMax = absl::Seconds(10);
// How long an evicted connection may stay for its last answer.
constexpr kj::Duration kLastAnswerTime = 20 * kj::MILLISECONDS;

// Leaves out the query, which may hold a token.
std::string PathForLog(const HttpRequest& request) {
  return "/" + absl::StrJoin(request.path, "/");
}

Refusal UnknownPath(const HttpRequest& request) {
  return {PublicReason::kUnknownPath, "no page or route has the path " + PathForLog(request)};
}

kj::Duration IdleLimitOf(const Registry& registry) {
  for (const auto& module : registry.modules()) {
    if (const auto* http = dynamic_cast<const Http*>(module.get()))
      return ToKj(http->options().idle_limit);
  }
  return ToKj(HttpOptions().idle_limit);
}

}  // namespace

struct PublicServer::Connection {
  Connection(PublicWorker& worker, kj::Own<kj::AsyncIoStream> stream, const std::string& from,
             Seat& its_seat, kj::Canceler& its_answering)
      : peer(from),
        via(worker.shared.proxies.Has(from) ? Via::kProxy : Via::kDirect),
        seat(its_seat),
        answering(its_answering),
        http(worker.host.timer(), nullptr, kj::mv(stream),
             {kPublicHeadBytes, worker.options.limits.body_bytes,
              IdleLimitOf(worker.self.registry)}),
        address(worker.shared.proxies.ClientOf(from)) {
    http.on_held = [this](size_t bytes) { seat.HoldBytes(bytes); };
  }

  const std::string peer;
  const Via via;
  Seat& seat;
  kj::Canceler& answering;  // Has the request that a proxy waits for, if there is one.
  HttpConnection http;
  std::string address;        // Of the client that has sent the last request.
  bool script_reads = false;  // The page that has sent the present request may read the answer.
  bool is_counted = false;    // The limits judge the present request.
  kj::Promise<void> socket = kj::READY_NOW;  // Serves the connection after an upgrade.
};

void PublicServer::Accept(kj::Own<DetachedStream> stream, std::string peer, kj::Own<Seat> seat) {
  Host& host = worker_.host;
  auto opened =
      kj::evalNow([&] {
        return worker_.shared.Open(host, host.network().Attach(kj::mv(stream)));
      }).catch_([this, peer](kj::Exception&& e) -> kj::Promise<kj::Own<kj::AsyncIoStream>> {
        worker_.refusals.Note({PublicReason::kTls, Words(e)},
                              {.address = worker_.shared.proxies.ClientOf(peer)});
        return kj::mv(e);
      });
  auto answering = kj::heap<kj::Canceler>();
  auto evicted = seat->WhenEvicted(host).then(
      [this, &answering = *answering](Seat::Eviction&& eviction) -> kj::Promise<void> {
        worker_.refusals.Note(eviction.why, {eviction.owner.user(), eviction.owner.address()});
        if (answering.isEmpty()) return kj::READY_NOW;
        answering.cancel("evicted");
        return worker_.host.timer().afterDelay(kLastAnswerTime);
      });
  auto serve = [this, peer, &seat = *seat,
                &answering = *answering](kj::Own<kj::AsyncIoStream> open) {
    return Serve(kj::mv(open), peer, seat, answering);
  };
  auto served = opened.then(kj::mv(serve)).exclusiveJoin(kj::mv(evicted));
  tasks_.add(served.attach(kj::mv(seat), kj::mv(answering)).catch_([&host](kj::Exception&& e) {
    host.log().Debug("a public connection has ended", {{"reason", Words(e)}});
  }));
}

// Answers HTTP requests until the connection ends, or one of them turns it into a WebSocket.
kj::Promise<void> PublicServer::Serve(kj::Own<kj::AsyncIoStream> stream, const std::string& peer,
                                      Seat& seat, kj::Canceler& answering) {
  auto connection = kj::heap<Connection>(worker_, kj::mv(stream), peer, seat, answering);
  connection->http.on_bad_head = [this, &open = *connection](const HttpReply& reply) {
    worker_.refusals.ForPublic(reply, "the head of a request",
                               {.address = worker_.shared.proxies.ClientOf(open.peer)});
  };
  auto answer = [this, &open = *connection] {
    if (open.via == Via::kDirect) return Answer(open).AsPromise();
    // A proxy takes a request without an answer for a failure of the node, and then sends it nobody
    // for a while. So the request of an evicted connection is answered.
    return open.answering.wrap(Answer(open).AsPromise()).catch_([](kj::Exception&&) {
      HttpReply reply = Problem(503, "this server has no room for the request", "overloaded");
      reply.closes = true;
      return reply;
    });
  };
  auto served = connection->http.Serve(kj::mv(answer)).AsPromise();
  return served.then([connection = kj::mv(connection)]() mutable {
    // A socket may stay for hours, so it does not keep the buffers of the HTTP connection.
    return kj::mv(connection->socket);
  });
}

// Every answer leaves through here, so no error can reach the public unfiltered.
Task<HttpReply> PublicServer::Answer(Connection& connection) {
  ++unanswered_;
  auto routed =
      kj::evalNow([&] { return Route(connection); }).attach(kj::defer([this] { --unanswered_; }));
  auto inside = co_await Settled(routed);
  HttpReply reply =
      inside.ok() ? std::move(inside.value())
                  : ProblemOf(TroupeError(inside.error().getType(), Words(inside.error())), false);
  const HttpRequest& request = connection.http.request();
  const std::string what = reply.status < 400 ? "" : PathForLog(request);
  reply = worker_.refusals.ForPublic(std::move(reply), what, {.address = connection.address});
  reply.closes |= !drain_.fulfiller->isWaiting();
  reply.headers += reply.policy.empty() && reply.events == nullptr
                       ? "Vary: Origin\r\nCache-Control: no-store\r\n"
                       : "Vary: Origin\r\n";
  if (std::exchange(connection.script_reads, false) && !request.origin.empty())
    LetScriptRead(request, reply);
  if (const absl::Duration wait = Pace(connection, reply); wait > absl::ZeroDuration()) {
    auto paced = worker_.host.timer().afterDelay(ToKj(wait));
    co_await paced;
  }
  co_return reply;
}

// The limits count neither refusals nor requests such as /health, which must never be refused. An
// address that makes too many of these waits for its answers. Returns how long.
absl::Duration PublicServer::Pace(Connection& connection, HttpReply& reply) {
  const size_t bytes = connection.http.TakeReceivedBytes();
  if (std::exchange(connection.is_counted, false) && reply.status != 429)
    return absl::ZeroDuration();
  reply.closes |= connection.http.request().chunked;  // Skipping tiny chunks is expensive.
  const absl::Time now = worker_.self.Now();
  const Rate rate = Rate::PerSecond(kUncountedPerSecond);
  const absl::Duration wait = uncounted_.Wait(now, connection.address, rate);
  if (wait < kPaceMax)
    uncounted_.Charge(now, connection.address, rate, 1 + bytes / kBytesPerUncounted);
  return wait;
}

kj::Promise<HttpReply> PublicServer::Route(Connection& connection) {
  using enum PublicPath;
  const HttpRequest& request = connection.http.request();
  const auto& route = *FindRoute(kPublicRoutes, request);
  const PublicPath path = route.id;
  if (connection.via == Via::kProxy) {
    connection.address =
        worker_.shared.proxies.ClientOf(connection.peer, request.Header("x-forwarded-for"));
  }
  // The seat moves to the client before any answer can wait, or a client could fill the port in the
  // proxy's name. Only the proxy's own health checks count for nobody.
  const absl::Time now = worker_.self.Now();
  const bool is_own_check =
      (path == kHealth || path == kReady) && request.Header("x-forwarded-for").empty();
  const auto not_forwarded = connection.via == Via::kProxy && !is_own_check
                                 ? connection.seat.Forward(now, connection.address)
                                 : std::nullopt;
  const auto foreign = WhyNotOrigin(worker_.options, request, connection.via);
  connection.script_reads = !foreign;
  if (auto why = WhyNotMethod(route.methods, request))
    return path == kPage ? Refuse(connection, UnknownPath(request)) : *why;
  // Load balancers send these two under any name, and must get an answer under any load.
  if (path == kHealth) return Healthy();
  if (path == kReady)
    return worker_.shared.ready ? HttpReply{.body = R"({"status":"ready"})"}
                                : ProblemOf(NotReady());
  if (auto why = WhyNotHost(worker_.options, request, connection.via))
    return RefusePage(connection, path, *why);
  if (foreign && path != kPage) return RefusePage(connection, path, *foreign);
  if (request.method == kj::HttpMethod::OPTIONS) return HttpReply{.status = 204};
  if (!drain_.fulfiller->isWaiting()) return Refuse(connection, NotReady());

  if (not_forwarded) return Refuse(connection, *not_forwarded);
  if (auto why = WhyNotThisCluster(worker_, request)) return *why;
  // The address has paid for the connection, which can be upgraded only once. So users can open
  // sockets even while an anonymous client behind the same router uses up its rate of requests.
  if (path == kSocket) return Upgrade(connection);
  const bool of_user = path == kCall || path == kEvents || path == kPublish;
  if (of_user && !request.mistake.empty()) return Problem(400, request.mistake);
  connection.is_counted = true;
  if (of_user) return AnswerUser(connection, path);

  const Owner owner("", connection.address);
  const size_t cost = path == kOpenApi ? kCostOfDescription : CostOfHead(request);
  if (auto why = worker_.limits.Take(now, owner, cost)) return Refuse(connection, *why);
  if (path == kIdentity) return ShowPublicIdentity(worker_);
  if (path == kOpenApi) return sockets_.Describe();
  auto page = worker_.shared.pages.Show(request);
  if (!page) return Refuse(connection, UnknownPath(request));
  worker_.limits.ChargeBytes(now, owner, page->body.size() / kPageBytesPerByte);
  return *std::move(page);
}

HttpReply PublicServer::Refuse(const Connection& connection, const Refusal& refusal) {
  return worker_.refusals.Refuse(refusal, {.address = connection.address});
}

kj::Promise<HttpReply> PublicServer::AnswerUser(Connection& connection, PublicPath path) {
  auto request = kj::heap<UserRequest>(worker_, connection.http, connection.seat,
                                       connection.address, draining_);
  const Verb verb = path == PublicPath::kCall     ? Verb::kCall
                    : path == PublicPath::kEvents ? Verb::kRead
                                                  : Verb::kPublish;
  auto answer = request->Answer(verb).AsPromise();
  return answer.attach(kj::mv(request));
}

HttpReply PublicServer::Upgrade(Connection& connection) {
  const HttpRequest& request = connection.http.request();
  if (auto why = websocket::WhyNoUpgrade(request)) return *why;
  if (!worker_.shared.in_cluster) return Refuse(connection, NotReady());
  auto [stream, early_bytes] = connection.http.Release();
  connection.socket =
      sockets_.Serve({kj::mv(stream), std::move(early_bytes), websocket::UpgradeText(request)},
                     connection.address, connection.seat);
  connection.is_counted = true;
  return {};
}

// A browser hides from a page why a request has failed, unless the server lets the page read it.
// The developer of that page needs the reason, and the reason is all that the page learns.
HttpReply PublicServer::RefusePage(Connection& connection, PublicPath path,
                                   const Refusal& refusal) {
  const HttpRequest& request = connection.http.request();
  connection.script_reads = true;
  // This is the browser's preflight. The request that follows it is refused.
  if (request.method == kj::HttpMethod::OPTIONS) return {.status = 204};
  HttpReply problem = Refuse(connection, refusal);
  if (path != PublicPath::kSocket || websocket::WhyNoUpgrade(request)) return problem;
  auto [stream, early_bytes] = connection.http.Release();
  connection.socket =
      sockets_.TurnAway({kj::mv(stream), std::move(early_bytes), websocket::UpgradeText(request)},
                        connection.seat, problem);
  return {};
}

// Sockets are closed with "connect again", streams of events end, and new requests get 503.
void PublicServer::Drain(kj::Function<void()> done) {
  drain_.fulfiller->fulfill();
  auto sent_away = sockets_.SendAllAway().AsPromise();
  tasks_.add(sent_away.then([this] { return WhenAnswered(); }).then(kj::mv(done)));
}

kj::Promise<void> PublicServer::WhenAnswered() {
  auto pause = worker_.host.timer().afterDelay(20 * kj::MILLISECONDS);  // The last bytes leave.
  if (unanswered_ == 0) return pause;
  return pause.then([this] { return WhenAnswered(); });
}

}  // namespace troupe
