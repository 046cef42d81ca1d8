#include "troupe/http/server/http_gateway.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/http/server/http_actors.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_rights.h"
#include "troupe/http/server/openapi.h"
#include "troupe/http/server/webhook.h"
#include "troupe/patterns/group.capnp.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// A node that was excluded only because it stood still is back within this time.
constexpr kj::Duration kExcludedWaits = 2 * kj::SECONDS;

bool IsExcluded(NodePages& pages) {
  const SharedMap map = pages.map();
  const NodeEntry* node = map == nullptr ? nullptr : map->FindNode(pages.node());
  return node != nullptr && node->state == NodeState::kExcluded;
}

// An excluded node may not reach the actor's node. So if it stays excluded, it ends a call that
// waits, and the connection, which a load balancer then makes to another node.
kj::Promise<HttpReply> SendElsewhere(Host& host, NodePages& pages) {
  return host.timer().afterDelay(kExcludedWaits).then([&pages]() -> kj::Promise<HttpReply> {
    if (!IsExcluded(pages)) return kj::NEVER_DONE;
    HttpReply reply =
        Problem(503, "the cluster has excluded this node: try another one", "disconnected");
    reply.closes = true;
    return reply;
  });
}

constexpr auto kHeaderLimit = 10 * kj::SECONDS;
constexpr auto kIdleLimit = 75 * kj::SECONDS;  // How long a connection may be idle.

// Returns the parameters in the query as a JSON object. The values of Bool, floating-point, list
// and struct fields must be JSON already, such as `true` in `?dry=true`. All other values become
// JSON strings.
std::string JsonOf(const HttpRequest& request, const TypeSchema::Method& method) {
  std::string out;
  for (const auto& [name, value] : request.query) {
    bool quoted = true;
    KJ_IF_MAYBE (field, method.schema.getParamType().findFieldByName(name.c_str())) {
      const auto type = field->getType();
      quoted = !type.isBool() && !type.isFloat32() && !type.isFloat64() && !type.isList() &&
               !type.isVoid() && !type.isStruct();
    }
    absl::StrAppend(&out, out.empty() ? "{" : ",", QuotedJson(name), ":",
                    quoted ? QuotedJson(value) : value);
  }
  return out.empty() ? "{}" : out + "}";
}

}  // namespace

// Answers the requests of one connection.
class HttpGateway::Connection final : public kj::HttpService {
 public:
  Connection(HttpGateway& gateway, kj::AsyncIoStream& stream, Identify identify,
             std::string address)
      : gateway_(gateway),
        stream_(stream),
        identify_(std::move(identify)),
        address_(std::move(address)) {}

  kj::Promise<void> request(kj::HttpMethod method, kj::StringPtr url,
                            const kj::HttpHeaders& headers, kj::AsyncInputStream& body,
                            Response& response) override {
    auto request = kj::heap<HttpRequest>();
    auto why = HttpRequest::WhyNotSafe(headers);
    if (!why) why = gateway_.WhyNotFromPage(url, headers);
    if (why) {
      return gateway_.Send(*request, *std::move(why), response);
    }
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] {
                   *request = HttpRequest::Read(method, url, headers, gateway_.names_);
                 })) {
      return gateway_.Send(*request, Problem(400, Words(*e)), response);
    }
    const HttpRequest& known = *request;
    if (auto other = gateway_.WhyNotThisCluster(known)) {
      return gateway_.Send(known, *std::move(other), response).attach(kj::mv(request));
    }
    if (known.reads() && known.path.size() == 3 && known.path[0] == "topics") {
      return gateway_.StreamTopic(known, identify_, response).AsPromise().attach(kj::mv(request));
    }
    if (known.reads() && gateway_.more_ != nullptr && gateway_.more_->HasEvents(known) &&
        !WhyForbidden(gateway_.pages_, gateway_.calls_, known, identify_)) {
      return gateway_.StreamEvents(known, identify_, address_, response)
          .AsPromise()
          .attach(kj::mv(request));
    }
    if (known.length > gateway_.options_.body_bytes) {
      auto reply = Problem(413, absl::StrCat("the body has ", known.length, " bytes; at most ",
                                             gateway_.options_.body_bytes, " are allowed"));
      reply.closes = true;
      return gateway_.Send(known, std::move(reply), response);
    }
    return gateway_.traffic_.Read(body, known.length)
        .then([this, &known](std::string&& body) {
          return gateway_.Handle(known, std::move(body), identify_);
        })
        .catch_([](kj::Exception&& e) { return ProblemOf(e, false); })
        .then([this, &known, &response](HttpReply&& reply) {
          auto sent = gateway_.Send(known, std::move(reply), response);
          if (!known.closes) return sent;
          // After this answer, the connection must be closed. kj::HttpServer would wait until the
          // client closes it. So close the sending direction here.
          return sent.then([this] { return kj::evalLast([this] { stream_.shutdownWrite(); }); });
        })
        .attach(kj::mv(request));
  }

 private:
  HttpGateway& gateway_;
  kj::AsyncIoStream& stream_;
  const Identify identify_;
  const std::string address_;
};

HttpGateway::HttpGateway(Host& host, JsonCalls& calls, NodePages& pages, HttpPages* more,
                         PeerBuffers& buffers, HttpOptions options)
    : host_(host),
      calls_(calls),
      pages_(pages),
      options_(std::move(options)),
      traffic_(host.timer(), buffers),
      topics_(host, calls),
      more_(more),
      server_(host.timer(), names_.table(),
              [this](kj::AsyncIoStream& stream) {
                return kj::heap<Connection>(*this, stream, *identify_, address_);
              },
              {.headerTimeout = kHeaderLimit,
               .pipelineTimeout = kIdleLimit,
               .errorHandler = static_cast<kj::HttpServerErrorHandler&>(*this),
               .callbacks = static_cast<kj::HttpServerCallbacks&>(*this)}) {}
HttpGateway::~HttpGateway() noexcept(false) = default;

kj::Promise<void> HttpGateway::Serve(kj::Own<kj::AsyncIoStream> stream, Identify identify,
                                     std::string address) {
  address_ = std::move(address);
  identify_ = &identify;
  KJ_DEFER(identify_ = nullptr);
  return server_.listenHttp(kj::mv(stream));
}

// ---- Requests

kj::Promise<HttpReply> HttpGateway::Handle(const HttpRequest& request, std::string body,
                                           const Identify& identify) {
  if (!Allows(request)) {
    return Problem(403, absl::StrCat("scripts of the web site ", request.origin,
                                     " may not call this cluster (setting http-origins)"));
  }
  if (request.method == kj::HttpMethod::OPTIONS) return HttpReply{.status = 204};
  if (auto no = WhyForbidden(pages_, calls_, request, identify)) return *std::move(no);
  const auto& path = request.path;
  const std::string first = path.empty() ? "" : path[0];
  if (path.size() == 4 && (first == "actors" || first == "webhooks"))
    return Call(request, std::move(body), identify);
  if (path.size() == 4 && first == "topics")
    return topics_.Publish(request, std::move(body), identify);
  if (path.size() == 3 && first == "actors" && request.method == kj::HttpMethod::DELETE)
    return EraseActor(host_, calls_, request, identify);
  const bool added = more_ != nullptr && more_->Has(request);
  const bool known =
      added ||
      (path.size() == 1 && (first == "actors" || first == "openapi.json" || first == "metrics" ||
                            first == "health" || first == "ready" || first == "identity")) ||
      (path.size() == 2 && (first == "schemas" || first == "actors")) ||
      (path.size() == 3 && first == "topics");
  if (!known) {
    return Problem(404, absl::StrCat("there is no such path; expected /actors/TYPE/KEY/METHOD, "
                                     "/actors, /actors/TYPE, /schemas/TYPE, /openapi.json, "
                                     "/topics/TYPE/NAME, /identity, /metrics, /health, /ready",
                                     more_ == nullptr ? "" : more_->paths()));
  }
  if (!request.reads()) {
    auto reply = Problem(405, "this path can only be read, with GET");
    reply.allow = "GET, HEAD, OPTIONS";
    return reply;
  }
  if (added) return more_->Show(request, identify);
  if (first == "schemas") return ShowSchema(path[1]);
  if (first == "openapi.json") return ShowOpenApi(request, identify);
  if (first == "identity") return ShowIdentity();
  if (first == "metrics") return ShowMetrics();
  if (first == "ready") return TellIfReady();
  if (first == "health") return HttpReply{.body = R"({"status":"running"})"};
  if (path.size() == 2) return ListActors(host_, calls_, request, identify);
  return ListTypes();
}

kj::Promise<HttpReply> HttpGateway::ShowMetrics() {
  return pages_.Metrics().then([](std::string&& text) {
    return HttpReply{.content_type = "text/plain; version=0.0.4; charset=utf-8",
                     .body = std::move(text)};
  });
}

kj::Promise<HttpReply> HttpGateway::TellIfReady() {
  return pages_.WhyNotReady().then([](std::string&& why) -> HttpReply {
    if (!why.empty()) return Problem(503, why, "disconnected");
    return {.body = R"({"status":"ready"})"};
  });
}

HttpReply HttpGateway::ShowIdentity() {
  const SharedMap map = calls_.map();
  if (map == nullptr) return NoMapYet();
  std::vector<std::string> nodes;
  for (const NodeEntry& node : map->nodes) {
    if (node.state == NodeState::kLeft) continue;
    nodes.insert(nodes.end(), node.addresses.begin(), node.addresses.end());
  }
  return {.body = Json::Object({{"cluster", map->cluster.ToString()}, {"nodes", nodes}}).text()};
}

std::optional<HttpReply> HttpGateway::WhyNotThisCluster(const HttpRequest& request) {
  if (request.cluster.empty()) return std::nullopt;
  const SharedMap map = calls_.map();
  if (map != nullptr && map->cluster.ToString() == request.cluster) return std::nullopt;
  auto reply =
      map == nullptr
          ? NoMapYet()
          : Problem(421,
                    absl::StrCat("the request is for cluster ", request.cluster,
                                 ", but this node is in cluster ", map->cluster.ToString()),
                    "disconnected");
  reply.closes = true;  // The body has not been read.
  return reply;
}

HttpReply HttpGateway::ListTypes() {
  std::vector<Json> types;
  if (const SharedMap map = calls_.map()) {
    for (const HostedType& type : map->types) types.push_back(type.name);
  }
  return {.body = Json::Object({{"types", types}}).text()};
}

kj::Promise<HttpReply> HttpGateway::ShowSchema(const std::string& name) {
  const auto type = calls_.TypeNamed(name);
  if (!type.ok()) return Problem(404, std::string(type.status().message()));
  return calls_.SchemaOf(*type).then([](JsonCalls::SharedSchema schema) {
    return HttpReply{.content_type = "text/plain; charset=utf-8", .body = schema->ToText()};
  });
}

kj::Promise<HttpReply> HttpGateway::ShowOpenApi(const HttpRequest& request,
                                                const Identify& identify) {
  const SharedMap map = calls_.map();
  if (map == nullptr) return NoMapYet();
  kj::Vector<kj::Promise<JsonCalls::SharedSchema>> schemas;
  auto add = [&](uint64_t type) {
    if (!MayKnow(pages_, calls_, request, identify, type)) return;
    // Leave out types that no running node hosts any more.
    schemas.add(calls_.SchemaOf(type).catch_([](auto&&) { return JsonCalls::SharedSchema(); }));
  };
  for (const HostedType& type : map->types) {
    const bool own =
        type.id == capnp::typeId<schema::Topic>() || type.id == capnp::typeId<schema::Group>();
    if (!own) add(type.id);
  }
  const size_t hosted = schemas.size();
  for (const auto& [id, schema] : calls_.registry()->languages()) add(id);
  return kj::joinPromises(schemas.releaseAsArray())
      .then([this, hosted](kj::Array<JsonCalls::SharedSchema>&& found) {
        TypeSchemas types, languages;
        for (size_t i = 0; i < found.size(); ++i) {
          if (found[i] != nullptr) (i < hosted ? types : languages).push_back(found[i]);
        }
        return HttpReply{.body = OpenApiOf(pages_.cluster(), types, languages)};
      });
}

kj::Promise<HttpReply> HttpGateway::Call(const HttpRequest& request, std::string body,
                                         const Identify& identify) {
  if (calls_.map() == nullptr) return NoMapYet();
  const auto type = calls_.TypeNamed(request.path[1]);
  if (!type.ok()) return Problem(404, std::string(type.status().message()));
  return calls_.SchemaOf(*type).then([this, &request, body = std::move(body), &identify,
                                      type = *type](
                                         JsonCalls::SharedSchema schema) -> kj::Promise<HttpReply> {
    const TypeSchema::Method* method = schema->Find(request.path[3]);
    if (auto why = WhyNotCalled(request, body, *schema, method)) return *std::move(why);
    const bool reads = request.reads();
    if (request.method != kj::HttpMethod::POST && !(reads && method->read_only)) {
      auto reply = Problem(405, absl::StrCat("method ", method->name, " is called with POST",
                                             method->read_only ? " or GET" : ""));
      reply.allow = method->read_only ? "GET, HEAD, POST, OPTIONS" : "POST, OPTIONS";
      return reply;
    }
    CallOptions options;
    ActorId actor;
    Payload params;
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] {
                   options = OptionsOf(request, identify);
                   actor = {type, UserKey(request.path[2])};
                   if (actor.key.size() > kKeyBytesMax) {
                     kj::throwFatalException(
                         Failed(absl::StrCat("the key has ", actor.key.size(), " bytes; at most ",
                                             kKeyBytesMax, " are allowed")));
                   }
                   params = request.is_webhook()
                                ? WebhookParams(request, body, *method)
                                : calls_.ParamsOf(*method, reads ? JsonOf(request, *method) : body);
                 })) {
      return Problem(400, Words(*e));
    }
    const absl::Time started = host_.clock().Now();
    const absl::Duration limit =
        options.deadline.value_or(method->deadline.value_or(kDeadlineDefault));
    auto reply =
        calls_.Call(schema, *method, actor, std::move(params), std::move(options))
            .then([](std::string&& results) { return HttpReply{.body = std::move(results)}; },
                  [this, schema, method, started, limit](kj::Exception&& e) {
                    HttpReply problem = ProblemOf(e, host_.clock().Now() - started > limit * 0.9);
                    if (const auto error = calls_.FindDeclared(*method, e)) {
                      Json body = Json::Raw(problem.body);
                      body.Add({{"error", error->name}, {"value", Json::Raw(error->value)}});
                      problem.body = body.text();
                    }
                    return problem;
                  });
    if (!IsExcluded(pages_)) return reply;
    return reply.exclusiveJoin(SendElsewhere(host_, pages_));
  });
}

// Sends the messages of a topic as server-sent events, until the client closes the connection.
Task<void> HttpGateway::StreamTopic(const HttpRequest& request, const Identify& identify,
                                    Response& response) {
  if (!Allows(request)) {
    auto refused = Handle(request, "", identify).then([&](HttpReply&& reply) {
      return Send(request, std::move(reply), response);
    });
    co_await refused;
    co_return;
  }
  auto opening = topics_.Open(request, identify);
  auto opened = co_await opening;
  if (opened.feed.get() == nullptr) {
    auto sent = Send(request, std::move(opened.problem), response);
    co_await sent;
    co_return;
  }
  auto stream = BeginEvents(request, response);
  if (request.method == kj::HttpMethod::HEAD) co_return;
  TopicNews news = std::move(opened.news);
  // Send the id of the present place in the topic at once. If this node dies before the first
  // message, the client can then continue from this place at another node.
  if (news.events.empty()) {
    news.events = absl::StrCat("id: ", news.place.log, "-", news.place.next - 1, "\n\n");
  }
  for (;;) {
    // If there are no events, send an empty comment line (":") of server-sent events, so that
    // proxies see that the connection is alive.
    const TopicPlace place = news.place;
    auto written = traffic_.Write(*stream, news.events.empty() ? ":\n\n" : std::move(news.events));
    co_await written;
    auto awaited = opened.feed->Await(place);
    auto next = co_await Settled(awaited);
    news = next.ok() ? kj::mv(next.value()) : TopicNews{place, {}};
    if (next.ok()) continue;
    auto pause = host_.timer().afterDelay(1 * kj::SECONDS);
    co_await pause;
  }
}

// Sends the events of other pages, until the client closes the connection. If a client does not
// read at all, HttpTraffic ends its connection.
Task<void> HttpGateway::StreamEvents(const HttpRequest& request, const Identify& identify,
                                     const std::string& address, Response& response) {
  auto events = more_->OpenEvents(address);
  if (!events.ok() || !Allows(request)) {
    auto reply = events.ok() ? Handle(request, "", {})
                             : Problem(503, std::string(events.status().message()), "overloaded");
    auto refused =
        reply.then([&](HttpReply&& reply) { return Send(request, std::move(reply), response); });
    co_await refused;
    co_return;
  }
  auto stream = BeginEvents(request, response);
  if (request.method == kj::HttpMethod::HEAD) co_return;
  while (!WhyForbidden(pages_, calls_, request, identify)) {
    auto next = (*events)->Next();
    std::string news = co_await next;
    auto written = traffic_.Write(*stream, std::move(news));
    co_await written;
  }
}

// ---- Replies

kj::Own<kj::AsyncOutputStream> HttpGateway::BeginEvents(const HttpRequest& request,
                                                        Response& response) {
  kj::HttpHeaders headers(names_.table());
  headers.set(kj::HttpHeaderId::CONTENT_TYPE, "text/event-stream");
  headers.set(names_.cache_control, "no-store");
  SetHeadersForScripts(request, headers);
  return response.send(200, StatusText(200), headers);
}

kj::Promise<void> HttpGateway::Send(const HttpRequest& request, HttpReply reply,
                                    Response& response) {
  kj::HttpHeaders headers(names_.table());
  if (reply.status != 204) {
    headers.set(kj::HttpHeaderId::CONTENT_TYPE, kj::StringPtr(reply.content_type.c_str()));
  }
  if (!reply.allow.empty()) headers.set(names_.allow, kj::StringPtr(reply.allow.c_str()));
  if (reply.status == 503) headers.set(names_.retry_after, "1");
  if (reply.status == 401) headers.set(names_.authenticate, "Bearer");
  if (!reply.policy.empty()) {
    headers.set(names_.policy, kj::StringPtr(reply.policy.c_str()));
    headers.set(names_.content_type_options, "nosniff");
    headers.set(names_.cache_control, "no-cache");
  }
  SetHeadersForScripts(request, headers);
  closes_ = reply.closes || request.closes;
  auto stream = response.send(reply.status, StatusText(reply.status), headers, reply.body.size());
  closes_ = false;
  if (reply.body.empty() || request.method == kj::HttpMethod::HEAD) return kj::READY_NOW;
  auto written = traffic_.Write(*stream, std::move(reply.body));
  return written.attach(kj::mv(stream));
}

// Answers a request that is not valid HTTP.
kj::Promise<void> HttpGateway::handleClientProtocolError(kj::HttpHeaders::ProtocolError error,
                                                         Response& response) {
  return Send({}, Problem(error.statusCode, error.description.cStr()), response);
}

kj::Promise<void> HttpGateway::handleApplicationError(kj::Exception error,
                                                      kj::Maybe<Response&> response) {
  // Connection::request() answers its own errors. So this error means that KJ could not read the
  // request.
  KJ_IF_MAYBE (open, response) return Send({}, Problem(400, Words(error)), *open);
  return kj::READY_NOW;
}

}  // namespace troupe
