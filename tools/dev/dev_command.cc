#include "dev_command.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "dev_addresses.h"
#include "dev_cluster.h"
#include "operator_command.h"
#include "troupe/runtime/flags.h"

namespace troupe {
namespace {

constexpr const char* kExpectedAddress = "a loopback address with a port from 1 to 65533";

absl::Status CheckNodeFlags(const std::vector<std::string>& flags) {
  for (const std::string& flag : flags) {
    const std::string name = flag.substr(0, flag.find('='));
    if (name == "--name" || name == "--listen" || name == "--advertise" || name == "--join" ||
        name == "--data-dir" || name == "--cluster") {
      return absl::InvalidArgumentError(absl::StrCat(
          "dev: sets ", name, " of each node itself; ",
          name == "--listen" || name == "--cluster" ? "put that flag before --" : "leave it out"));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<DevOptions> ReadDevOptions(const std::vector<std::string>& arguments) {
  DevOptions options;
  // The nodes and the other commands read the same variables.
  std::string listen = ClusterAccess().nodes.front();
  if (const char* address = std::getenv("TROUPE_LISTEN")) listen = address;
  if (const char* name = std::getenv("TROUPE_CLUSTER")) options.cluster_name = name;
  Flags flags;
  flags.Text("listen", "HOST:PORT", listen,
             "The loopback address of the first node. The others take the next two ports. Or set "
             "TROUPE_LISTEN.");
  flags.Text("cluster", "NAME", options.cluster_name, "The cluster's name. Or set TROUPE_CLUSTER.");
  flags.Switch("reset", options.reset, "Deletes the data of the nodes first.");
  flags.Words(
      "dev: expected one program, and flags for the nodes after --, got",
      [&options](const std::string& word) { return std::exchange(options.program, word).empty(); });
  const auto dashes = std::ranges::find(arguments, "--");
  if (absl::Status read = flags.Read({arguments.begin(), dashes}); !read.ok()) return read;
  if (dashes != arguments.end()) options.node_flags.assign(dashes + 1, arguments.end());
  if (absl::Status checked = CheckNodeFlags(options.node_flags); !checked.ok()) return checked;
  options.addresses = DevAddressesFrom(listen);
  if (options.addresses.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("dev: --listen: expected ", kExpectedAddress, ", got \"", listen, "\""));
  }
  // `troupe new` names the program after its folder.
  if (options.program.empty())
    options.program = "build" / std::filesystem::current_path().filename();
  return options;
}

}  // namespace

int RunDevCommand(const std::vector<std::string>& arguments) {
  const auto options = ReadDevOptions(arguments);
  if (!options.ok()) return RefuseArguments(options.status());
  try {
    DevCluster(*options).Run();
  } catch (const std::filesystem::filesystem_error& error) {
    PrintError(absl::StrCat("dev: ", error.what()));
    return 1;
  }
  return 0;
}

}  // namespace troupe
