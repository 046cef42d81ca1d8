#include "troupe/http/server/http_gateway.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/session_call.h"
#include "troupe/http/server/http_actors.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_one_actor.h"
#include "troupe/http/server/http_origins.h"
#include "troupe/http/server/http_rights.h"
#include "troupe/http/server/http_workflows.h"
#include "troupe/http/server/openapi.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/tls/strangers.h"

namespace troupe {
namespace {

// The page that is refused cannot read why, so the log says it.
HttpReply RefusePage(Host& host, const std::string& why) {
  StrangerLog(host).Warning("a request may come from a foreign web page", {{"refused", why}});
  return Problem(403, why);
}

}  // namespace

HttpGateway::HttpGateway(Host& host, JsonCalls& calls, NodePages& pages, HttpPages* more,
                         PeerBuffers& buffers, HttpOptions options)
    : host_(host),
      calls_(calls),
      pages_(pages),
      options_(std::move(options)),
      buffers_(buffers),
      topics_(host, calls),
      more_(more) {}
HttpGateway::~HttpGateway() noexcept(false) = default;

kj::Promise<void> HttpGateway::Serve(kj::Own<kj::AsyncIoStream> stream, Identify identify,
                                     std::string address) {
  auto connection = kj::heap<HttpConnection>(
      host_.timer(), &buffers_, kj::mv(stream),
      HttpSizes{.body_bytes = options_.body_bytes, .idle_limit = ToKj(options_.idle_limit)});
  HttpConnection& http = *connection;
  auto answer = [this, &http, identify = std::move(identify), address = std::move(address)] {
    auto finish = [this, &http](HttpReply&& reply) {
      AddHeadersForScripts(http.request(), reply);
      return std::move(reply);
    };
    auto fail = [finish](kj::Exception&& e) { return finish(ProblemOf(e, false)); };
    return kj::evalNow([&] { return Answer(http, identify, address); })
        .then(kj::mv(finish), kj::mv(fail));
  };
  return http.Serve(std::move(answer))
      .AsPromise()
      .attach(kj::mv(connection))
      .catch_([](kj::Exception&& e) -> kj::Promise<void> {
        if (e.getType() == kj::Exception::Type::DISCONNECTED) return kj::READY_NOW;
        return kj::mv(e);
      });
}

// ---- Requests

kj::Promise<HttpReply> HttpGateway::Answer(HttpConnection& http, const Identify& identify,
                                           const std::string& address) {
  const HttpRequest& request = http.request();
  const auto* route = FindRoute(kHttpRoutes, request);
  const bool is_probe = route && (route->id == HttpPath::kHealth || route->id == HttpPath::kReady);
  if (!HasSafeHost(request)) {
    // Load balancers check a node under any name. They learn no more than a status.
    if (is_probe && route->id == HttpPath::kHealth) return Healthy();
    if (is_probe) {
      return TellIfReady().then([](HttpReply&& reply) {
        return reply.status == 200 ? reply : Problem(503, "this node is not ready", reply.kind);
      });
    }
    return RefusePage(
        host_, absl::StrCat("this node does not serve the host name ", HostNameOf(request.host),
                            ": use its IP address, or allow the name (setting http-hosts)"));
  }
  if (auto other = WhyNotThisCluster(request)) return *std::move(other);
  if (!is_probe) {
    if (auto why = WhyNotFromPage(request)) return *std::move(why);
    if (!request.mistake.empty()) return Problem(400, request.mistake);
    if (request.method == kj::HttpMethod::OPTIONS) return HttpReply{.status = 204};
    if (auto why = WhyForbidden(pages_, calls_, request, identify)) return *std::move(why);
  }
  if (more_ != nullptr && (request.reads() || route == nullptr) && more_->Has(request)) {
    if (auto why = WhyNotMethod("GET, HEAD", request)) return *std::move(why);
    if (more_->HasEvents(request)) return StreamEvents(request, identify, address);
    return more_->Show(request, identify);
  }
  if (route == nullptr) {
    std::string paths;
    for (const auto& known : kHttpRoutes)
      paths.append(paths.empty() ? "" : ", ").append(known.path);
    return Problem(404, absl::StrCat("there is no such path; expected ", paths,
                                     more_ == nullptr ? "" : more_->paths()));
  }
  if (auto why = WhyNotMethod(route->methods, request)) return *std::move(why);
  return http.WithBody([this, route, &request, &identify](std::string body) {
    return Handle(route->id, request, std::move(body), identify);
  });
}

kj::Promise<HttpReply> HttpGateway::Handle(HttpPath path, const HttpRequest& request,
                                           std::string body, const Identify& identify) {
  switch (path) {
    case HttpPath::kCall:
      return Call(request, std::move(body), identify);
    case HttpPath::kTypes:
      return ListTypes();
    case HttpPath::kList:
      return ListActors(host_, calls_, request, identify);
    case HttpPath::kFind:
      return FindActors(host_, calls_, request, identify).AsPromise();
    case HttpPath::kActor:
      if (request.method == kj::HttpMethod::DELETE)
        return EraseActor(host_, calls_, request, identify);
      return ShowOrPatchActor(host_, calls_, request, std::move(body), identify).AsPromise();
    case HttpPath::kRepair:
      return RepairByHttp(calls_, request, identify);
    case HttpPath::kWorkflows:
      return ListWorkflowsByHttp(host_, calls_, request, identify);
    case HttpPath::kSchema:
      return ShowSchema(request.path[1]);
    case HttpPath::kOpenApi:
      return ShowOpenApi(calls_, "Actors of the cluster " + pages_.cluster(),
                         [this, &request, &identify](Described, const TypeSchema& type, auto&&) {
                           return MayKnow(pages_, request, identify, type.id());
                         });
    case HttpPath::kEvents:
      return StreamTopic(topics_, request, identify);
    case HttpPath::kPublish:
      return topics_.Publish(request, std::move(body), identify);
    case HttpPath::kIdentity:
      return ShowIdentity();
    case HttpPath::kMetrics:
      return ShowMetrics();
    case HttpPath::kHealth:
      return Healthy();
    case HttpPath::kReady:
      return TellIfReady();
  }
  KJ_UNREACHABLE;
}

kj::Promise<HttpReply> HttpGateway::ShowMetrics() {
  return pages_.Metrics().then([](std::string&& text) {
    return HttpReply{.content_type = kMetricsType, .body = std::move(text)};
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
  const Json identity = Json::Object({{"cluster", map->cluster.ToString()},
                                      {"nodes", nodes},
                                      {"sessions", map->format_level >= kLevelOfSessions}});
  return {.body = identity.text()};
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
  reply.closes = true;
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

kj::Promise<HttpReply> HttpGateway::Call(const HttpRequest& request, std::string body,
                                         const Identify& identify) {
  if (calls_.map() == nullptr) return NoMapYet();
  const auto type = calls_.TypeNamed(request.path[1]);
  if (!type.ok()) return Problem(404, std::string(type.status().message()));
  auto send = [this, &request, body = std::move(body),
               &identify](JsonCalls::SharedSchema schema) -> kj::Promise<HttpReply> {
    HttpCall call{std::move(schema)};
    auto why = call.Read(calls_, request, body, identify);
    if (!why) return call.Send(host_, calls_, pages_);
    return *std::move(why);
  };
  if (auto known = calls_.KnownSchemaOf(*type)) return send(std::move(known));
  return calls_.SchemaOf(*type).then(kj::mv(send));
}

HttpReply HttpGateway::StreamEvents(const HttpRequest& request, const Identify& identify,
                                    const std::string& address) {
  auto opened = more_->OpenEvents(address);
  if (!opened.ok()) return Problem(503, std::string(opened.status().message()), "overloaded");
  const std::shared_ptr<HttpPages::Events> events = *std::move(opened);
  return {.events = [this, events, request, identify]() -> kj::Promise<std::string> {
    if (WhyForbidden(pages_, calls_, request, identify)) return std::string();
    return events->Next();
  }};
}

// ---- Decides which web sites may send requests to this node and read the answers (CORS).

bool HttpGateway::Allows(const HttpRequest& request) {
  if (request.origin.empty() || HasOrigin(options_.origins, request.origin)) return true;
  if (more_ != nullptr && IsFromOwnPage(request, host_.network().encrypts() ? "https:" : "http"))
    return true;
  const bool harmless = request.reads() || request.method == kj::HttpMethod::OPTIONS;
  return harmless && more_ != nullptr && more_->AllowsScript(request);
}

// This holds for every client, because a page can hide all other signs of a browser.
bool HttpGateway::HasSafeHost(const HttpRequest& request) {
  if (host_.network().encrypts() || IsSafeHost(request.host, options_.hosts)) return true;
  const SharedMap map = calls_.map();  // Clients learn these addresses from /identity.
  return map != nullptr && std::ranges::any_of(map->nodes, [&](const NodeEntry& node) {
           return IsSafeHost(request.host, node.addresses);
         });
}

// A page can also cause a request without the header Origin, as by an image. It cannot read the
// answer, but could measure it. Only the files of the dashboard may be linked to from anywhere.
std::optional<HttpReply> HttpGateway::WhyNotFromPage(const HttpRequest& request) {
  if (!Allows(request)) {
    return RefusePage(host_, absl::StrCat("scripts of the web site ", request.origin,
                                          " may not call this cluster (setting http-origins)"));
  }
  if (!request.origin.empty()) return {};
  const std::string site = request.Header("sec-fetch-site");
  if (site.empty() || site == "none" || site == "same-origin") return {};
  if (more_ != nullptr && more_->KindOf(request) == HttpPages::Kind::kFile) return {};
  return RefusePage(host_, "a web page has sent this request without the header Origin");
}

void HttpGateway::AddHeadersForScripts(const HttpRequest& request, HttpReply& reply) {
  if (!options_.origins.empty()) reply.headers += "Vary: Origin\r\n";
  if (request.origin.empty() || !Allows(request)) return;
  if (!HasOrigin(options_.origins, request.origin))
    reply.headers += "Access-Control-Allow-Credentials: true\r\n";
  LetScriptRead(request, reply);
}

}  // namespace troupe
