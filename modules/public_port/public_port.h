// PublicPort: the module that lets browsers and phones call actors and read topics, on a port apart
// from the cluster's own. See docs/guide/public.md.
//
// Most options are also settings: `user_rate` is --public-user-rate. A setting replaces the
// program's value, or adds to its list.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "troupe/actors/module.h"
#include "troupe/public_port/users.h"

namespace troupe {

// Limits count for an *owner*: the user, or the address of an anonymous client. An address is an
// IPv4 address or an IPv6 /64. Each node counts for itself. See docs/guide/public-limits.md.
struct PublicLimitOptions {
  // Requests per second. Twice as many may come at once, and each 4 KiB count as another request.
  size_t user_rate = 500;
  size_t address_rate = 2'000;  // Users do not count here, so any number may share an address.
  // Deliveries per second that the calls of one owner may cause: messages times their readers.
  size_t fan_out_rate = 20'000;
  size_t user_connections = 64;        // Sockets and streams of events.
  size_t address_connections = 2'000;  // Those without a user.
  size_t connections = 1'000'000;      // The node's file descriptors and memory may allow fewer.
  size_t body_bytes = 256 << 10;       // Of a request, or of a message on a socket.
};

struct PublicPortOptions {
  std::string listen = {};  // Such as "0.0.0.0:443". Without it, there is no public port.
  // The PEM files of the server's certificate, with its chain, and of its key.
  std::string cert = {};
  std::string key = {};
  bool plain = false;  // Allows a port without TLS that other machines can reach.
  // Addresses or networks, such as "10.0.0.0/8", whose headers X-Forwarded-For and
  // X-Forwarded-Host are believed.
  std::vector<std::string> proxies = {};
  // Other web sites whose scripts may use the port, such as "https://shop.example". "*" allows all.
  std::vector<std::string> origins = {};
  // The names under which a port without TLS is reached, such as "shop.example" or
  // "*.shop.example". IP addresses, names without a dot and private domains such as ".internal"
  // need not be listed. While this is empty, `proxies` may pass on any name.
  std::vector<std::string> hosts = {};

  UsersOptions users = {};  // Who they are, and what they may do.
  // Files that everybody may read: their contents by path, such as "index.html" or "js/app.js".
  std::map<std::string, std::string> pages = {};
  // For a single-page app: the page that a browser gets for a path without one, as "index.html".
  std::string fallback = {};
  // Folders of pages whose names change with their contents, such as "assets/". Browsers keep these
  // for a year. For all other pages they ask each time whether these have changed.
  std::vector<std::string> immutable = {};
  PublicLimitOptions limits = {};
  // Gets the bound address while the node starts. Useful with port 0.
  std::function<void(const std::string& address)> on_listening = nullptr;
};

class PublicPort final : public Module {
 public:
  explicit PublicPort(PublicPortOptions options = {}) : options_(std::move(options)) {}

  void AddSettings(std::vector<SettingInfo>& table, SettingSources&) const override;
  absl::Status Configure(const Settings& settings, ProgramSetup& setup) override;
  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override;
  std::shared_ptr<WorkerExtension> StartWorker(const WorkerParts& parts) const override;

 private:
  PublicPortOptions options_;
};

}  // namespace troupe
