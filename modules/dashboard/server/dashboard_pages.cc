#include "troupe/dashboard/server/dashboard_pages.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "troupe/dashboard/dashboard.h"
#include "troupe/dashboard/server/dashboard_files.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kNodesMax = 32;  // The page may send requests to this many nodes.
constexpr absl::Duration kStatusLimit = absl::Seconds(5);

// The paths of the module `http` that the page reads.
constexpr const char* kReadByPage[] = {"/actors/TYPE",
                                       "/actors/TYPE/KEY",
                                       "/actors/TYPE/KEY/listWorkflows",
                                       "/actors/TYPE/KEY/describeWorkflow",
                                       "/workflows",
                                       "/runs",
                                       "/runs/WHICH",
                                       "/dead-letters",
                                       "/dead-letters/WHICH",
                                       "/openapi.json"};

std::string ContentTypeOf(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return "text/html; charset=utf-8";
}

// A client that reads slowly misses some reports.
struct StatusEvents final : HttpPages::Events {
  StatusEvents(StatusFeed& feed, std::string address) : reader(feed, std::move(address)) {}
  kj::Promise<std::string> Next() override {
    return reader.Next().then([this] { return reader.Events(); });
  }
  StatusFeed::Reader reader;
};

}  // namespace

std::unique_ptr<HttpPages> Dashboard::StartPages(Host& host, JsonCalls& calls,
                                                 NodePages& node) const {
  return std::make_unique<DashboardPages>(host, calls, node);
}

HttpPages::Kind DashboardPages::KindOf(const HttpRequest& request) const {
  if (const auto* route = FindRoute(kDashboardRoutes, request)) return route->id;
  return Kind::kNone;
}

// A page whose node has died reads from another one. It may change nothing there, because another
// program may have the address of a dead node.
bool DashboardPages::AllowsScript(const HttpRequest& request) {
  const auto is_asked = [&request](const char* path) { return HasPath(request, path); };
  const Kind kind = KindOf(request);
  return kind == Kind::kFile ||
         ((kind == Kind::kData || std::ranges::any_of(kReadByPage, is_asked)) &&
          IsNode(request.origin));
}

bool DashboardPages::Has(const HttpRequest& request) const {
  return FindRoute(kDashboardRoutes, request) != nullptr;
}

kj::Promise<HttpReply> DashboardPages::Show(const HttpRequest& request, const Identify&) {
  const auto& path = request.path;
  if (path.empty() || path[0] == "dashboard") return ShowFile(request);
  if (HasPath(request, "/cluster/types")) return ShowTypes();
  return ShowStatus();
}

absl::StatusOr<std::unique_ptr<HttpPages::Events>> DashboardPages::OpenEvents(
    const std::string& address) {
  if (auto why = feed_.WhyNot(address); !why.empty()) return absl::ResourceExhaustedError(why);
  return std::make_unique<StatusEvents>(feed_, address);
}

std::vector<std::string> DashboardPages::Nodes() {
  std::vector<std::string> out;
  const SharedMap map = pages_.map();
  if (map == nullptr) return out;
  const char* const scheme = host_.network().encrypts() ? "https://" : "http://";
  for (const NodeEntry& node : map->nodes) {
    if (node.state == NodeState::kLeft || node.addresses.empty()) continue;
    out.push_back(absl::StrCat(scheme, node.addresses.front()));
  }
  return out;
}

bool DashboardPages::IsNode(std::string_view origin) {
  // Nodes on the user's own machine can be opened as localhost.
  const std::string site =
      absl::StrReplaceAll(std::string(origin), {{"://localhost:", "://127.0.0.1:"}});
  return std::ranges::any_of(Nodes(), [&](const std::string& node) { return node == site; });
}

HttpReply DashboardPages::ShowFile(const HttpRequest& request) {
  const std::string name = request.path.empty() ? "index.html" : request.path.back();
  for (const DashboardFile& file : DashboardFiles()) {
    if (file.name != name || request.path.size() > 2) continue;
    // The header Content-Security-Policy tells the browser that the page may load only its own
    // files, and may send requests only to these nodes.
    std::vector<std::string> nodes = Nodes();
    if (nodes.size() > kNodesMax) nodes.resize(kNodesMax);
    return {.content_type = ContentTypeOf(name),
            .body = std::string(file.text),
            .policy = absl::StrCat("default-src 'none'; script-src 'self'; style-src 'self'; ",
                                   "img-src data:; base-uri 'none'; form-action 'none'; ",
                                   "frame-ancestors 'none'; connect-src 'self' ",
                                   absl::StrJoin(nodes, " "))};
  }
  return Problem(404, absl::StrCat("the dashboard has no file \"", name, "\""));
}

kj::Promise<HttpReply> DashboardPages::ShowStatus() {
  if (auto why = feed_.WhyNot(""); !why.empty()) return Problem(503, why, "overloaded");
  auto reader = kj::heap<StatusFeed::Reader>(feed_, "");
  auto& known = *reader;
  return host_.timer()
      .timeoutAfter(ToKj(kStatusLimit), known.Next())
      .then([&known] { return HttpReply{.body = known.Status()}; })
      .attach(kj::mv(reader));
}

kj::Promise<HttpReply> DashboardPages::ShowTypes() {
  const SharedMap map = pages_.map();
  if (map == nullptr) return NoMapYet();
  kj::Vector<kj::Promise<JsonCalls::SharedSchema>> asked;
  for (const HostedType& type : map->types) {
    // Leaves out the types that no running node hosts.
    asked.add(calls_.SchemaOf(type.id).catch_([](auto&&) { return JsonCalls::SharedSchema(); }));
  }
  return kj::joinPromises(asked.releaseAsArray())
      .then([](kj::Array<JsonCalls::SharedSchema>&& all) {
        std::vector<Json> types;
        for (const auto& schema : all) {
          if (schema == nullptr) continue;
          types.push_back(Json::Object({{"name", schema->name()},
                                        {"state", schema->state().has_value()},
                                        {"workflows", schema->Find("listWorkflows") != nullptr}}));
        }
        return HttpReply{.body = Json::Object({{"types", types}}).text()};
      });
}

}  // namespace troupe
