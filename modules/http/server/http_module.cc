// Http: connects the HTTP server with the program and with each worker (http.h).
#include <utility>

#include "troupe/actors/node_extension.h"
#include "troupe/actors/program/settings.h"
#include "troupe/actors/worker/text_protocol.h"
#include "troupe/http/http.h"
#include "troupe/http/server/http_gateway.h"
#include "troupe/http/server/http_origins.h"
#include "troupe/http/server/probe.h"
#include "troupe/rpc/send_and_close.h"

namespace troupe {
namespace {

bool IsProbe(const std::string& value) {
  return value.empty() || value == "health" || value == "ready";
}

bool IsIdleLimit(const std::string& value) {
  absl::Duration limit;
  return value.empty() || (absl::ParseDuration(value, &limit) && limit >= absl::Seconds(1));
}

class WorkerServer final : public TextProtocol::Server {
 public:
  WorkerServer(WorkerSelf& worker, kj::Own<CallOrigin> origin, const HttpOptions& options)
      : calls_(
            kj::mv(origin), [&worker] { return worker.map; }, &worker.registry),
        node_(worker),
        pages_(StartPages(worker)),
        gateway_(worker.host, calls_, node_, pages_.get(), worker.buffers, options) {}

 private:
  std::unique_ptr<HttpPages> StartPages(WorkerSelf& worker) {
    for (const auto& module : worker.registry.modules()) {
      const auto* maker = dynamic_cast<const HttpPagesMaker*>(module.get());
      if (maker != nullptr) return maker->StartPages(worker.host, calls_, node_);
    }
    return nullptr;
  }
  void OnMap() override {
    if (pages_ != nullptr) pages_->OnMap();
  }
  kj::Promise<void> Serve(kj::Own<kj::AsyncIoStream> stream, ClientIdentity identity,
                          std::string address) override {
    return gateway_.Serve(
        kj::mv(stream), [identity](const CallMetadata& sent) { return identity.Complete(sent); },
        std::move(address));
  }

  JsonCalls calls_;
  NodePages node_;
  const std::unique_ptr<HttpPages> pages_;
  HttpGateway gateway_;
};

}  // namespace

class Http::Protocol final : public TextProtocol {
 public:
  std::unique_ptr<Server> StartServer(WorkerSelf& worker,
                                      kj::Own<CallOrigin> origin) const override {
    return std::make_unique<WorkerServer>(worker, kj::mv(origin), options);
  }
  kj::Promise<void> Refuse(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                           std::string why) const override {
    return SendAndClose(timer, kj::mv(stream), LastText(Problem(503, why, "overloaded")));
  }
  kj::Promise<void> TurnAway(NodeSelf& node, kj::Own<kj::AsyncIoStream> stream,
                             std::string why) const override {
    Host& host = node.machine().control();
    auto answer = [this, &node, &host, why = std::move(why)](const HttpRequest& request) {
      // Nobody should restart the process: it may be joining, and if a worker is blocked, the
      // Watchdog knows best when the node can end without a loss.
      if (HasPath(request, "/health")) return Healthy();
      const bool is_safe = host.network().encrypts() || IsSafeHost(request.host, options.hosts);
      if (is_safe && request.reads() && HasPath(request, "/metrics"))
        return HttpReply{.content_type = kMetricsType, .body = MetricsWithoutWorkers(node)};
      return Problem(503, why, "overloaded");
    };
    return AnswerOnce(host.timer(), kj::mv(stream), std::move(answer));
  }

  HttpOptions options;
};

Http::Http(HttpOptions options) : protocol_(std::make_unique<Protocol>()) {
  protocol_->options = std::move(options);
}
Http::~Http() = default;
const TextProtocol* Http::protocol() const { return protocol_.get(); }
const HttpOptions& Http::options() const { return protocol_->options; }

void Http::AddSettings(std::vector<SettingInfo>& table, SettingSources&) const {
  table.push_back({"http-origins", SettingKind::kList, "ORIGIN,...", "",
                   "a web site such as https://shop.example, or *",
                   "Web sites whose scripts may call actors by HTTP (CORS). The default is none.",
                   IsOrigin});
  table.push_back(
      {"http-hosts", SettingKind::kList, "NAME,...", "", kHostPatternShape,
       "Further host names by which HTTP clients reach a node without certificates. "
       "Other names of the public DNS are refused, so that no web page can read the node.",
       IsHostPattern});
  table.push_back({"http-idle-limit", SettingKind::kText, "DURATION", "", "a time from 1s on",
                   "How long a connection of an HTTP client may be idle. It must be longer than "
                   "your load balancer keeps one. The default is 620s.",
                   IsIdleLimit});
  table.push_back(
      {"probe", SettingKind::kText, "QUESTION", "", "health or ready",
       "Does not start a node, but asks the running node with the same settings whether "
       "it works (health), or whether it is a member of the cluster (ready). The exit "
       "code is 0 if so. For container engines and Kubernetes.",
       IsProbe});
}

absl::Status Http::Configure(const Settings& settings, ProgramSetup& setup) {
  for (std::string& origin : settings.List("http-origins")) {
    protocol_->options.origins.push_back(std::move(origin));
  }
  if (const std::string& limit = settings.Text("http-idle-limit"); !limit.empty())
    absl::ParseDuration(limit, &protocol_->options.idle_limit);
  auto& hosts = protocol_->options.hosts;
  for (std::string& name : settings.List("http-hosts")) hosts.push_back(std::move(name));
  // Clients often use the names by which the nodes find each other.
  for (const std::string& seed : settings.List("join"))
    hosts.push_back(seed.substr(seed.starts_with("dns:") ? 4 : 0));
  if (const std::string& page = settings.Text("probe"); !page.empty()) {
    setup.instead = [listen = settings.Text("listen"), page](Host& host) {
      return Probe(host, listen, page);
    };
  }
  return absl::OkStatus();
}

}  // namespace troupe
