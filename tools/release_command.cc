#include "release_command.h"

#include <algorithm>
#include <iostream>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "connection.h"
#include "operator_command.h"
#include "troupe/ops/backup/cluster_hold.h"
#include "troupe/runtime/flags.h"

namespace troupe {
namespace {

constexpr size_t kAllowedHostsMax = 256;  // They are kept in the cluster map.
constexpr size_t kAllowedHostBytesMax = 260;

// Takes a name, an IPv4 address, or an IPv6 address in brackets, each with or without a port.
bool IsHostAndPort(std::string host) {
  if (host.size() > kAllowedHostBytesMax) return false;
  if (const size_t colon = host.rfind(':'); colon != std::string::npos && !host.ends_with(']')) {
    const std::string digits = host.substr(colon + 1);
    int port = 0;
    if (!absl::SimpleAtoi(digits, &port) || port < 1 || port > 65535 ||
        std::to_string(port) != digits)
      return false;
    host.resize(colon);
  }
  if (host.size() > 2 && host.starts_with('[') && host.ends_with(']'))
    return host.find_first_not_of("0123456789abcdef:.", 1) == host.size() - 1;
  return !host.empty() &&
         host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-._") == std::string::npos;
}

}  // namespace

void PrintReleased(const Restoration& released) {
  if (!released.is_copy) {
    std::cout << "the cluster is released, and runs as the service itself" << std::endl;
    return;
  }
  std::cout << "the cluster is released as a copy: it sends no request that was recorded before "
               "the restore, and reaches "
            << (released.hosts.empty() ? "no host outside; see --allow"
                                       : "only " + absl::StrJoin(released.hosts, ", "))
            << std::endl;
}

int RunReleaseCommand(const std::vector<std::string>& arguments) {
  ClusterAccess cluster;
  bool as_service = false, as_copy = false;
  std::vector<std::string> hosts;
  Flags flags;
  AddClusterFlags(flags, cluster);
  flags.Switch(
      "as-service", as_service,
      "The cluster takes the place of the one that was backed up, and sends its requests.");
  flags.Switch("as-copy", as_copy,
               "The cluster is a copy for good. It sends no request that was recorded before the "
               "restore, and reaches only the hosts of --allow.");
  flags.Add({"allow", "HOST[:PORT],...", "", "names or addresses of hosts, such as a.example:8443",
             "The hosts that a copy may reach, in place of those that it had."},
            [&hosts](const std::string& value) {
              for (const auto host : absl::StrSplit(value, ','))
                hosts.push_back(absl::AsciiStrToLower(host));
              return hosts.size() <= kAllowedHostsMax && std::ranges::all_of(hosts, IsHostAndPort);
            });
  absl::Status read = flags.Read(arguments);
  if (read.ok() && as_service == as_copy)
    read = absl::InvalidArgumentError("release: expected either --as-service or --as-copy");
  if (read.ok() && as_service && !hosts.empty())
    read = absl::InvalidArgumentError("release: --allow is only for --as-copy");
  if (!read.ok()) return RefuseArguments(read);
  Connection connection(cluster);
  ClusterHold hold(connection.client);
  PrintReleased((as_copy ? hold.ReleaseAsCopy(hosts) : hold.ReleaseAsService())
                    .Wait(connection.wait_scope()));
  return 0;
}

}  // namespace troupe
