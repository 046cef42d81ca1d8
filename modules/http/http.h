// Http: the module that lets programs in any language call actors by HTTP and JSON, on the port
// that nodes and other clients use. It also serves /metrics, /health and /ready. See
// docs/guide/http.md.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/module.h"

namespace troupe {

struct HttpOptions {
  // Web sites whose scripts may send requests, such as "https://shop.example". "*" allows all. The
  // setting http-origins adds to them.
  std::vector<std::string> origins = {};
  size_t body_bytes = 8 << 20;  // Largest body of one request.
  // Further names by which clients reach a node without certificates, such as "shop.corp.example"
  // or "*.corp.example". IP addresses, names without a dot, private domains such as ".internal",
  // and the nodes' own names need not be listed. The setting http-hosts adds to them.
  std::vector<std::string> hosts = {};
  // How long a connection may be idle, also at the public port. It must be longer than a load
  // balancer keeps one, which is 600 s at Google Cloud. The setting http-idle-limit replaces it.
  absl::Duration idle_limit = absl::Seconds(620);
};

class HttpPages;
class JsonCalls;
class NodePages;

// A second base class for a module of troupe that adds paths to the server.
class HttpPagesMaker {
 public:
  // Called for each worker. The arguments outlive the pages.
  virtual std::unique_ptr<HttpPages> StartPages(Host& host, JsonCalls& calls,
                                                NodePages& node) const = 0;

 protected:
  ~HttpPagesMaker() = default;
};

class Http final : public Module {
 public:
  explicit Http(HttpOptions options = {});
  ~Http() override;

  void AddSettings(std::vector<SettingInfo>& table, SettingSources&) const override;
  absl::Status Configure(const Settings& settings, ProgramSetup& setup) override;
  const TextProtocol* protocol() const override;
  const HttpOptions& options() const;

 private:
  class Protocol;
  const std::unique_ptr<Protocol> protocol_;
};

}  // namespace troupe
