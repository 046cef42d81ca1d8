#include "salvage_command.h"

#include <iostream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "connection.h"
#include "indexes_command.h"
#include "troupe/http/json/json_repairs.h"
#include "troupe/queries/salvage.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"

namespace troupe {

int RunSalvageCommand(const std::string& /*name*/, const std::vector<std::string>& arguments) {
  SalvageRequest request;
  ClusterAccess cluster;
  Flags flags;
  AddClusterFlags(flags, cluster);
  flags.Switch("yes", request.gives_up, "Gives up the records that are listed.");
  flags.Words("", [&request](const std::string& word) {
    uint32_t shard = 0;
    if (!absl::SimpleAtoi(word, &shard)) return false;
    request.shards.insert(shard);
    return true;
  });
  if (auto read = flags.Read(arguments); !read.ok()) return RefuseArguments(read);

  Connection connection(cluster);
  const SalvageReport report = Salvage(connection.client, request).Wait(connection.wait_scope());
  size_t left = 0;
  std::vector<Json> rows;
  rows.reserve(report.losses.size());
  for (const auto& [shard, loss] : report.losses) {
    left += loss.is_given_up ? 0 : 1;
    rows.push_back(
        Json::Object({{"shard", shard}, {"loss", loss.what}, {"given_up", loss.is_given_up}}));
    if (!cluster.json)
      std::cout << (loss.is_given_up ? "salvaged: " : "") << Printable(loss.what) << "\n";
  }
  if (cluster.json) std::cout << Json::Object({{"shards", rows}}).text() << "\n";
  if (!cluster.json && report.losses.empty() && report.errors.empty())
    std::cout << "nothing needs to be salvaged\n";
  std::cout << std::flush;
  // The lost records may be actors that an index lists, or its own entries.
  if (left < report.losses.size()) RebuildIndexes(connection, cluster, std::nullopt);
  if (!report.errors.empty()) {
    throw Failed(
        absl::StrCat(report.errors.size(), " shards are left out: ", Words(report.errors.front())));
  }
  if (left == 0) return 0;
  throw Failed(
      request.gives_up
          ? absl::StrCat(left,
                         " shards wait for nodes that are down, and may have the records. Start "
                         "these nodes. If they are gone for good, name the shards: `troupe salvage "
                         "SHARD... --yes`")
          : absl::StrCat("add --yes to let these ", left,
                         " shards go on with what is left. Their "
                         "actors may then be outdated or empty, and a stopped shard may lose its "
                         "waiting calls and stored answers (docs/runbooks.md)"));
}

}  // namespace troupe
