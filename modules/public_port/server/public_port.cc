// PublicPort: reads the settings, and connects the port with the node and each worker.
#include "troupe/public_port/public_port.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "troupe/actors/program/settings.h"
#include "troupe/http/server/http_origins.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/public_port/server/public_node.h"
#include "troupe/public_port/users/users_settings.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

constexpr struct {
  const char* name;
  size_t PublicLimitOptions::*value;
  const char* help;
} kLimitSettings[] = {
    {"public-user-rate", &PublicLimitOptions::user_rate, "Requests per second of one user."},
    {"public-address-rate", &PublicLimitOptions::address_rate,
     "Requests, and new connections, per second without a user from one IPv4 address or IPv6 /64."},
    {"public-fan-out-rate", &PublicLimitOptions::fan_out_rate,
     "Deliveries per second to the readers of topics that one user or address may cause."},
    {"public-user-connections", &PublicLimitOptions::user_connections,
     "Sockets and streams of events of one user."},
    {"public-address-connections", &PublicLimitOptions::address_connections,
     "Connections without a user from one IPv4 address or IPv6 /64."},
    {"public-connections", &PublicLimitOptions::connections,
     "Connections of the public port, if file descriptors and memory allow so many."},
    {"public-body-bytes", &PublicLimitOptions::body_bytes,
     "Size of a body, or of a message on a socket."},
};

bool IsLimit(const std::string& text) {
  size_t value = 0;
  return absl::SimpleAtoi(text, &value) && value >= 1 && value <= 1'000'000'000;
}

// Returns what is wrong with the options of an open port, or an empty text.
std::string MistakeIn(const PublicPortOptions& options) {
  if (!SocketAddress::Parse(options.listen).ok() || options.listen.starts_with("unix:"))
    return absl::StrCat(
        "public-listen: expected an IP address and a port, such as 0.0.0.0:443, got \"",
        options.listen, "\"");
  if (options.cert.empty() != options.key.empty() || (options.plain && !options.cert.empty()))
    return "the public port needs both public-cert and public-key, or public-plain alone";
  if (options.cert.empty() && !options.plain && !IsLoopback(options.listen)) {
    return absl::StrCat("the public port ", options.listen,
                        " would take tokens without encryption: set public-cert and public-key, or "
                        "add the switch --public-plain if a proxy encrypts");
  }
  for (const auto& limit : kLimitSettings) {
    if (options.limits.*limit.value == 0) return absl::StrCat(limit.name, ": expected at least 1");
  }
  for (const auto& proxy : options.proxies) {
    if (!Proxies::IsNetwork(proxy))
      return absl::StrCat("public-proxies: expected an address or a network, got \"", proxy, "\"");
  }
  for (const auto& host : options.hosts) {
    if (!IsHostPattern(host))
      return absl::StrCat("public-hosts: expected ", kHostPatternShape, ", got \"", host, "\"");
  }
  if (!options.fallback.empty() && !options.pages.contains(options.fallback))
    return absl::StrCat("public-fallback: expected one of the pages, got \"", options.fallback,
                        "\"");
  return "";
}

// Lets the server of a worker end before the parts that it uses.
class PublicSlotKeeper final : public WorkerExtension {
 public:
  explicit PublicSlotKeeper(const WorkerParts& parts)
      : slot_(parts.self.host.services().Get<PublicSlot>(parts.self.host)) {
    slot_.parts.emplace(parts);
  }
  ~PublicSlotKeeper() noexcept(false) override {
    slot_.server = nullptr;
    slot_.parts.reset();
  }

 private:
  PublicSlot& slot_;
};

}  // namespace

void PublicPort::AddSettings(std::vector<SettingInfo>& table, SettingSources&) const {
  using enum SettingKind;
  table.insert(
      table.end(),
      {{"public-listen", kText, "ADDRESS", options_.listen, "an address such as 0.0.0.0:443",
        "Opens a port for browsers and phones, which offers only what the public rules name."},
       {"public-cert", kText, "FILE", options_.cert, "a PEM file",
        "The public port's certificate with its chain. Read again when it changes."},
       {"public-key", kText, "FILE", options_.key, "a PEM file", "The key of that certificate."},
       {"public-plain", kSwitch, "", options_.plain ? "true" : "false", "true or false",
        "Lets other machines reach the public port without TLS, because a proxy encrypts.",
        IsSwitch},
       {"public-proxies", kList, "NETWORK,...", "", "an address, or a network such as 10.0.0.0/8",
        "The proxies whose headers X-Forwarded-For and X-Forwarded-Host are believed.",
        Proxies::IsNetwork},
       {"public-origins", kList, "ORIGIN,...", "", "a web site such as https://shop.example, or *",
        "Other web sites whose scripts may use the public port.", IsOrigin},
       {"public-hosts", kList, "NAME,...", "", kHostPatternShape,
        "The host names of a public port without TLS. Other names of the public DNS are refused, "
        "except from public-proxies while this is empty.",
        IsHostPattern},
       {"public-pages", kText, "PATH", "", "a directory",
        "Files that the public port serves to everybody. Read at the start."},
       {"public-fallback", kText, "PAGE", options_.fallback, "a page such as index.html",
        "For a single-page app: the page that a browser gets for a path without one."},
       {"public-immutable", kList, "FOLDER,...", "", "a folder of pages such as assets/",
        "Pages whose names change with their contents, which browsers may keep for a year."}});
  for (const auto& limit : kLimitSettings) {
    table.push_back({limit.name, kNumber, "N", absl::StrCat(options_.limits.*limit.value),
                     "a number from 1 to 1000000000", limit.help, IsLimit});
  }
  AddUsersSettings(table, options_.users);
}

absl::Status PublicPort::Configure(const Settings& settings, ProgramSetup& setup) {
  if (setup.registry.Find(capnp::typeId<schema::BanList>()) != nullptr &&
      setup.registry.Find(capnp::typeId<schema::Topic>()) == nullptr) {
    return absl::InvalidArgumentError(
        "a program that hosts BanList must host Topic, too: add Host<troupe::Topic>()");
  }
  options_.listen = settings.Text("public-listen");
  if (options_.listen.empty() || setup.instead != nullptr) return absl::OkStatus();
  options_.cert = settings.Text("public-cert");
  options_.key = settings.Text("public-key");
  options_.plain = settings.On("public-plain");
  std::ranges::copy(settings.List("public-proxies"), std::back_inserter(options_.proxies));
  std::ranges::copy(settings.List("public-origins"), std::back_inserter(options_.origins));
  std::ranges::copy(settings.List("public-hosts"), std::back_inserter(options_.hosts));
  std::ranges::copy(settings.List("public-immutable"), std::back_inserter(options_.immutable));
  options_.fallback = settings.Text("public-fallback");
  for (const auto& limit : kLimitSettings)
    options_.limits.*limit.value = static_cast<size_t>(settings.Number(limit.name));
  if (const Setting& pages = settings.Find("public-pages"); !pages.value.empty()) {
    absl::Status read = PublicPages::Read(pages.value, options_.pages);
    // That is how a folder looks before its file system is mounted.
    if (read.ok() && options_.pages.empty() && !options_.fallback.empty())
      read = absl::UnavailableError(pages.value + " has no pages, so public-fallback names none");
    if (!read.ok())
      return absl::Status(read.code(), BadSetting(pages, std::string(read.message())).message());
  }
  if (const auto why = MistakeIn(options_); !why.empty()) return absl::InvalidArgumentError(why);
  return ConfigureUsers(settings, setup.registry, options_.users);
}

std::unique_ptr<NodeExtension> PublicPort::Extend(NodeSelf& node) const {
  if (options_.listen.empty()) return nullptr;
  if (const auto why = MistakeIn(options_); !why.empty()) Throw(Failed(why));
  return std::make_unique<PublicNode>(node, options_);
}

std::shared_ptr<WorkerExtension> PublicPort::StartWorker(const WorkerParts& parts) const {
  return options_.listen.empty() ? nullptr : std::make_shared<PublicSlotKeeper>(parts);
}

}  // namespace troupe
