// DashboardPages: the web page at `/` that shows the cluster, and the data that the page reads.
//
//   GET /                    the page; its other files are under /dashboard/
//   GET /cluster             the status of the cluster, as JSON
//   GET /cluster/events      the same as server-sent events, about twice per second
//   GET /cluster/types       the hosted types, and whether each has a state and workflows
//
// For one event loop only.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "kj/async.h"
#include "troupe/dashboard/server/status_feed.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_message.h"
#include "troupe/http/server/http_pages.h"
#include "troupe/http/server/http_routes.h"
#include "troupe/http/server/node_pages.h"
#include "troupe/runtime/host.h"

namespace troupe {

inline constexpr HttpRoute<HttpPages::Kind> kDashboardRoutes[] = {
    {HttpPages::Kind::kFile, "GET, HEAD", "/"},
    {HttpPages::Kind::kFile, "GET, HEAD", "/dashboard/FILE"},
    {HttpPages::Kind::kData, "GET, HEAD", "/cluster"},
    {HttpPages::Kind::kData, "GET, HEAD", "/cluster/events"},
    {HttpPages::Kind::kData, "GET, HEAD", "/cluster/types"},
};

class DashboardPages final : public HttpPages {
 public:
  // The arguments must outlive this object.
  DashboardPages(Host& host, JsonCalls& calls, NodePages& pages)
      : host_(host), calls_(calls), pages_(pages), feed_(host, pages, log_) {}
  KJ_DISALLOW_COPY(DashboardPages);

 private:
  void OnMap() override { log_.OnMap(pages_.map(), host_.clock().Now()); }
  Kind KindOf(const HttpRequest& request) const override;
  bool AllowsScript(const HttpRequest& request) override;
  bool Has(const HttpRequest& request) const override;
  kj::Promise<HttpReply> Show(const HttpRequest& request, const Identify& identify) override;
  bool HasEvents(const HttpRequest& request) const override {
    return request.path == std::vector<std::string>{"cluster", "events"};
  }
  absl::StatusOr<std::unique_ptr<Events>> OpenEvents(const std::string& address) override;
  const char* paths() const override {
    return ", /cluster, /cluster/events, /cluster/types or / for the dashboard";
  }

  HttpReply ShowFile(const HttpRequest& request);
  kj::Promise<HttpReply> ShowStatus();
  kj::Promise<HttpReply> ShowTypes();

  // Returns true if `origin`, such as "http://10.0.0.1:7100", is the address of a node of the
  // cluster. Dashboard pages that were loaded from other nodes may read data from this node, for
  // example after the other node has died.
  bool IsNode(std::string_view origin);
  // Returns the URLs by which the page can reach the nodes of the cluster.
  std::vector<std::string> Nodes();

  Host& host_;
  JsonCalls& calls_;
  NodePages& pages_;
  ClusterLog log_;
  StatusFeed feed_;
};

}  // namespace troupe
