#include "troupe/actors/program/node_settings.h"

#include <netinet/in.h>

#include <algorithm>
#include <cstdlib>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/names/setting_values.h"
#include "troupe/membership/map/limits.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

constexpr size_t kWorkersMax = 256;  // NodeOptions::workers has the same limit.
// Limits for the setting `scale`, which multiplies all time limits of failure detection. With a
// smaller scale, probes would time out whenever an event loop is busy for a moment.
constexpr double kScaleMin = 0.1;
constexpr double kScaleMax = 100;
constexpr uint64_t kMemoryBytesMin = 32 << 20;
constexpr absl::Duration kDrainMax = absl::Hours(24);

bool IsNameOrEmpty(const std::string& value) { return value.empty() || IsName(value); }

bool IsDialAddressOrEmpty(const std::string& value) {
  return value.empty() || IsDialAddress(value);
}

bool IsFactor(const std::string& value) {
  double factor = 0;  // Do not use strtod(): in some locales, it reads "0.5" as 0.
  return absl::SimpleAtod(value, &factor) && factor >= kScaleMin && factor <= kScaleMax;
}

bool IsDrainLimit(const std::string& value) {
  absl::Duration limit;
  return absl::ParseDuration(value, &limit) && limit >= absl::ZeroDuration() && limit <= kDrainMax;
}

std::optional<absl::Duration> ToTimeOrNever(const std::string& value) {
  if (value == "never") return absl::InfiniteDuration();
  absl::Duration time;
  if (absl::ParseDuration(value, &time) && time >= absl::Seconds(1)) return time;
  return std::nullopt;
}

// Returns the bytes of a size such as 512M or 4GiB, 0 for an empty text, and otherwise nullopt.
std::optional<uint64_t> ToMemoryBytes(const std::string& value) {
  if (value.empty()) return 0;
  const size_t digits = std::min(value.find_first_not_of("0123456789"), value.size());
  const std::string number = value.substr(0, digits), unit = value.substr(digits);
  if (!CountWithin(number, 1, 1 << 30)) return std::nullopt;
  for (const auto& [letter, shift] : {std::pair<std::string, int>{"M", 20}, {"G", 30}}) {
    if (unit != letter && unit != letter + "i" && unit != letter + "B" && unit != letter + "iB")
      continue;
    const uint64_t bytes = std::stoull(number) << shift;
    if (bytes >= kMemoryBytesMin) return bytes;
  }
  return std::nullopt;
}

bool IsLogLevel(const std::string& value) {
  return value == "debug" || value == "info" || value == "warning" || value == "error";
}

LogLevel ToLogLevel(const std::string& value) {
  if (value == "debug") return LogLevel::kDebug;
  if (value == "warning") return LogLevel::kWarning;
  return value == "error" ? LogLevel::kError : LogLevel::kInfo;
}

// Returns true for a numeric address that is not a loopback address. Returns false for host names,
// because they are not looked up here.
bool IsElsewhere(const std::string& address) {
  return SocketAddress::Parse(address).ok() && !IsLoopback(address);
}

absl::Status JudgeAddresses(const Settings& settings) {
  const Setting& listen = settings.Find("listen");
  const Setting& advertise = settings.Find("advertise");
  const bool local = IsLoopback(listen.value);
  const bool encrypted = !settings.Text("certs").empty();
  if (encrypted && settings.On("insecure")) {
    return BadSetting(settings.Find("insecure"),
                      "the node has certificates (setting certs): leave out one of the two");
  }
  if (!local && !encrypted && !settings.On("insecure")) {
    return BadSetting(
        listen, absl::StrCat(listen.value,
                             " can be reached from other machines: set certs to a directory with "
                             "certificates, which `troupe certs` makes, or add the switch "
                             "--insecure if you trust everyone in the network"));
  }
  if (ListensOnAllAddresses(listen.value) && listen.value.ends_with(":0") &&
      advertise.value.empty()) {
    return BadSetting(listen,
                      absl::StrCat("other nodes cannot connect to ", listen.value,
                                   ": set advertise to the address at which they reach this node"));
  }
  if (!local || !advertise.value.empty()) return absl::OkStatus();
  for (const auto& seed : settings.List("join")) {
    if (!IsElsewhere(seed)) continue;
    return BadSetting(
        settings.Find("join"),
        absl::StrCat("the node at ", seed, " cannot connect to this node at ", listen.value,
                     ": set listen to an address of this machine that the other node can reach"));
  }
  return absl::OkStatus();
}

absl::Status JudgeNumbers(const Settings& settings) {
  const Setting& name = settings.Find("name");
  if (!settings.Text("data-dir").empty() && name.origin == SettingOrigin::kDefault) {
    return BadSetting(
        settings.Find("data-dir"),
        "a data directory belongs to one node, which needs a fixed name: set name, too");
  }
  if (settings.Number("min-isr") > settings.Number("replicas")) {
    return BadSetting(settings.Find("min-isr"),
                      absl::StrCat("expected at most the value of replicas, which is ",
                                   settings.Text("replicas"), ", got ", settings.Text("min-isr")));
  }
  if (settings.List("roles").size() > kRolesMax) {
    return BadSetting(settings.Find("roles"),
                      absl::StrCat("expected at most ", kRolesMax, " roles"));
  }
  return absl::OkStatus();
}

uint32_t Count(const Settings& settings, std::string_view name) {
  return static_cast<uint32_t>(settings.Number(name));
}

}  // namespace

bool ListensOnAllAddresses(const std::string& listen) {
  return listen.starts_with("0.0.0.0:") || listen.starts_with("[::]:");
}

std::optional<GossipSecrecy> ToGossipSecrecy(std::string_view mode) {
  if (mode == "required") return GossipSecrecy::kRequired;
  if (mode == "send") return GossipSecrecy::kSend;
  if (mode == "accept") return GossipSecrecy::kAccept;
  return std::nullopt;
}

std::vector<SettingInfo> NodeSettingTable(const NodeDefaults& defaults) {
  using enum SettingKind;
  const std::string workers =
      absl::StrCat(std::clamp<size_t>(defaults.cores, 2, kWorkersMax + 1) - 1);
  const char* const name_shape = "at most 255 letters, digits, '-', '_' and '.'";
  return {
      {"name", kText, "NAME", defaults.name, name_shape,
       "This node's name, which no other node of the cluster may have. If it is not set, the node "
       "gets a random name at each start.",
       IsName},
      {"cluster", kText, "NAME", "troupe", name_shape,
       "The cluster's name. Nodes and clients that have another cluster name are refused.", IsName},
      {"listen", kText, "HOST:PORT", "127.0.0.1:7100",
       "a numeric address and a port, IPv4:port or [IPv6]:port",
       "The address at which this node accepts connections (TCP) and gossip (UDP). With port 0, "
       "the node chooses a free port.",
       IsListenAddress},
      {"advertise", kText, "HOST:PORT", "", kDialAddressShape,
       "The address at which other nodes and clients reach this node, if it is not the address in "
       "--listen. If the node listens on all addresses (0.0.0.0), the default is the machine's "
       "address.",
       IsDialAddressOrEmpty},
      {"join", kList, "HOST:PORT,...", "", kDialAddressShape,
       "Addresses of nodes whose cluster this node joins. The node's own address may be among "
       "them. A host name may have the addresses of many nodes, and may change: dns:NAME is short "
       "for NAME:7100. Without --join, the node starts a new cluster.",
       IsDialAddress},
      {"expect", kNumber, "N", "1", "a number from 1 to 64",
       "If the nodes in --join have no cluster yet, a new cluster starts as soon as N nodes have "
       "found each other. Set the same N on all these nodes. With 1, the cluster starts when all "
       "nodes in --join are running.",
       [](const std::string& v) { return CountWithin(v, 1, 64); }},
      {"data-dir", kText, "PATH", "", "the path of a directory",
       "The directory in which this node keeps the state of its actors, its identity and its "
       "vote, so that the cluster survives a restart of all its nodes. Without it, the node "
       "keeps everything in memory.",
       nullptr},
      {"zone", kText, "NAME", "", name_shape,
       "The zone of this node, such as its rack. The replicas of an actor are placed in different "
       "zones if possible.",
       IsNameOrEmpty},
      {"roles", kList, "NAME,...", "", name_shape,
       "The node hosts only the actor types of these roles. Without --roles, it hosts all types of "
       "the program.",
       IsName},
      {"retire", kList, "TYPE,...", "", name_shape,
       "Actor types that earlier programs have hosted, and whose actors are not needed any more. "
       "Without --retire, the cluster refuses a node that has lost a type.",
       IsName},
      {"drop-unknown-fields", kList, "TYPE,...", "", name_shape,
       "Actor types whose stored fields are erased if this program does not have them, for example "
       "after a rollback. Without it, an actor whose fields cannot be kept waits for a newer "
       "program.",
       IsName},
      {"workers", kNumber, "N", workers, "a number from 1 to 256",
       "The number of threads that run actors. The default is one less than the number of cores, "
       "or than the CPU quota of the container. Nodes with equal numbers replicate fastest.",
       [](const std::string& v) { return CountWithin(v, 1, kWorkersMax); }},
      {"memory", kText, "SIZE", "", "a size of at least 32M, such as 512M or 4G",
       "The memory that this node may use. At three quarters of it, the node refuses calls that "
       "make actors grow. The default, and the most, is the limit of the container or the "
       "machine.",
       [](const std::string& v) { return ToMemoryBytes(v).has_value(); }},
      {"replicas", kNumber, "N", "3", "a number from 1 to 16",
       "The number of replicas of each actor's state, each on another node. Used only when a new "
       "cluster starts.",
       [](const std::string& v) { return CountWithin(v, 1, kReplicasMax); }},
      {"min-isr", kNumber, "N", "0", "a number from 0 to replicas",
       "The number of replicas that must have a change before the caller gets its answer. 0 means "
       "2 replicas, or 1 replica while the cluster has only one or two nodes. Used only when a new "
       "cluster starts.",
       [](const std::string& v) { return CountWithin(v, 0, kReplicasMax); }},
      {"shards", kNumber, "N", "256", "a number from 1 to 65536",
       "The number of shards. Each shard holds a part of the actors and moves between nodes as a "
       "whole. Used only when a new cluster starts, and cannot be changed later.",
       [](const std::string& v) { return CountWithin(v, 1, kShardsMax); }},
      {"profile", kText, "NAME", "lan-fast", "lan-fast, lan, wan or ci",
       "How fast the cluster detects a failed or slow node. A process that is paused is "
       "marked down after about 1 s (lan-fast), 6 s (lan), 35 s (wan) "
       "or 5 s (ci, for slow machines). Set the same profile on all nodes.",
       [](const std::string& v) { return SwimProfile(v).ok(); }},
      {"scale", kNumber, "FACTOR", "1", "a number from 0.1 to 100",
       "Multiplies all times of the profile.", IsFactor},
      {"trust-refused", kSwitch, "", "false", "true or false",
       "Treats a node as dead as soon as it refuses a connection. Set this only if no firewall or "
       "other device between the nodes can refuse connections.",
       IsSwitch},
      {"forget-after", kText, "DURATION", "15m", "a time of at least 1s, such as 15m, or never",
       "The cluster forgets a node that has been down for this long, if it is whole without the "
       "node. A node that a new one has replaced is forgotten within seconds, unless this is "
       "never. Set the same time on all nodes.",
       [](const std::string& v) { return ToTimeOrNever(v).has_value(); }},
      {"rebuild-after", kText, "DURATION", "5m", "a time of at least 1s, such as 5m, or never",
       "When a node with a data directory has been down for this long, other nodes get new "
       "replicas in place of its own. If it is back earlier, it fetches only what it has missed. "
       "Shards that cannot answer without it do not wait. Set the same time on all nodes.",
       [](const std::string& v) { return ToTimeOrNever(v).has_value(); }},
      {"certs", kText, "DIR", "", "the path of a directory with certificates",
       "A directory with the files ca.crt, tls.crt and tls.key, as `troupe certs` makes them. With "
       "it, all connections are encrypted, and only programs with a certificate of the same "
       "authority can connect. The node takes up new files within a minute.",
       nullptr},
      {"gossip-key-file", kText, "FILE", "", "the path of a file of gossip keys",
       "A file with keys that encrypt and authenticate gossip. Each line has one key: 32 bytes in "
       "base64. The first key encrypts, and every key can decrypt. The node reads the file again "
       "on SIGHUP. With --certs, also when it changes, and the default is the file gossip.keys in "
       "that directory.",
       nullptr},
      {"gossip-secrecy", kText, "MODE", "required", "required, send or accept",
       "Whether gossip must be encrypted if there are gossip keys. accept: the node sends plain "
       "gossip and accepts both kinds. send: it sends encrypted gossip and accepts both kinds. "
       "required: it sends and accepts only encrypted gossip. To turn on encryption in a running "
       "cluster, set accept on all nodes, then send on all nodes, then required.",
       [](const std::string& v) { return ToGossipSecrecy(v).has_value(); }},
      {"insecure", kSwitch, "", "false", "true or false",
       "Listens on addresses that other machines can reach, without encryption or authentication.",
       IsSwitch},
      {"drain-limit", kText, "DURATION", "30s", "a time from 0s to 24h, such as 30s or 2m",
       "After SIGTERM or SIGINT, the node hands over its shards before it exits. This is the "
       "longest time for that, but a node with the last replica of a shard in memory waits longer. "
       "A second signal stops the node at once.",
       IsDrainLimit},
      {"log-level", kText, "LEVEL", "info", "debug, info, warning or error",
       "The node logs messages of this level and of more important levels to standard error.",
       IsLogLevel},
      {"log-format", kText, "FORMAT", "text", "text or json",
       "Whether the node logs lines of text or JSON objects.",
       [](const std::string& v) { return v == "text" || v == "json"; }},
  };
}

absl::StatusOr<NodeSettings> ToNodeSettings(const Settings& settings) {
  if (auto judged = JudgeAddresses(settings); !judged.ok()) return judged;
  if (auto judged = JudgeNumbers(settings); !judged.ok()) return judged;
  NodeSettings out;
  auto& membership = out.node.membership;
  membership.cluster_name = settings.Text("cluster");
  membership.node = settings.Text("name");
  membership.listen = settings.Text("listen");
  membership.advertise = settings.Text("advertise");
  membership.seeds = settings.List("join");
  membership.expect = Count(settings, "expect");
  membership.zone = settings.Text("zone");
  membership.roles = settings.List("roles");
  membership.retires = settings.List("retire");
  membership.config.replicas = Count(settings, "replicas");
  membership.config.min_isr_setting = Count(settings, "min-isr");
  membership.config.shards = Count(settings, "shards");
  auto profile = SwimProfile(settings.Text("profile"));
  if (!profile.ok()) return profile.status();
  membership.swim = profile->Scaled(settings.Number("scale"));
  if (auto valid = membership.swim.Validate(); !valid.ok()) {
    return BadSetting(settings.Find("scale"), std::string(valid.message()));
  }
  membership.times = FailureTimes::For(membership.swim);
  membership.trust_refused = settings.On("trust-refused");
  membership.forget_after = *ToTimeOrNever(settings.Text("forget-after"));
  membership.rebuild_after = *ToTimeOrNever(settings.Text("rebuild-after"));
  membership.gossip_secrecy = *ToGossipSecrecy(settings.Text("gossip-secrecy"));
  if (!settings.Text("certs").empty()) {
    out.certificates = settings.Text("certs");
    out.gossip_key_file = absl::StrCat(*out.certificates, "/gossip.keys");
  }
  if (!settings.Text("gossip-key-file").empty()) {
    out.gossip_key_file = settings.Text("gossip-key-file");
  }
  out.node.workers = Count(settings, "workers");
  out.node.memory_bytes = *ToMemoryBytes(settings.Text("memory"));
  if (!settings.Text("data-dir").empty()) out.disk = MachineDisk{settings.Text("data-dir")};
  out.log_format = settings.Text("log-format") == "json" ? LogFormat::kJson : LogFormat::kText;
  out.log_level = ToLogLevel(settings.Text("log-level"));
  absl::ParseDuration(settings.Text("drain-limit"), &out.drain_limit);
  return out;
}

}  // namespace troupe
