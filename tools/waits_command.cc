#include "waits_command.h"

#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "connection.h"
#include "troupe/ops/waits/waits.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

using WaitsAction = wire::WaitsRequest::Action;

std::string WaitsAsText(const ClusterWaits& waits, WaitsAction action) {
  const char* const done = action == WaitsAction::UNLOCK       ? "ending: "
                           : action == WaitsAction::DROP_CALLS ? "dropped: "
                                                               : "";
  std::string out;
  for (const auto& [actor, calls, detail] : waits.entries) {
    absl::StrAppend(&out, done, actor, " ");
    if (calls > 0) absl::StrAppend(&out, calls, calls == 1 ? " one-way call " : " one-way calls ");
    absl::StrAppend(&out, detail, "\n");
  }
  if (waits.more > 0) absl::StrAppend(&out, "and ", waits.more, " more\n");
  return out;
}

std::string WaitsAsJson(const ClusterWaits& waits) {
  std::vector<Json> rows;
  for (const auto& [actor, calls, detail] : waits.entries) {
    rows.push_back(Json::Object(
        {{"actor", actor}, {"locked", calls == 0}, {"one_way_calls", calls}, {"detail", detail}}));
  }
  return Json::Object({{"waits", rows}, {"more", waits.more}}).text() + "\n";
}

}  // namespace

int RunWaitsCommand(const std::string& name, const std::vector<std::string>& arguments) {
  const WaitsAction action = name == "waits"    ? WaitsAction::LIST
                             : name == "unlock" ? WaitsAction::UNLOCK
                                                : WaitsAction::DROP_CALLS;
  ClusterAccess cluster;
  std::string actors;
  bool confirmed = false;
  Flags flags;
  AddClusterFlags(flags, cluster);
  flags.Switch("yes", confirmed, "Confirms `drop-calls`.");
  const std::string expected = name + ": expected one TYPE/KEY, or its beginning and *";
  flags.Words(expected + ", got", [&actors](const std::string& word) {
    return word.find_first_of("/*") != word.npos && std::exchange(actors, word).empty();
  });
  absl::Status read = flags.Read(arguments);
  if (action != WaitsAction::LIST && actors.empty())
    read.Update(absl::InvalidArgumentError(expected));
  if (action == WaitsAction::DROP_CALLS && !confirmed)
    read.Update(absl::InvalidArgumentError("dropped calls never run; add --yes to confirm this"));
  if (!read.ok()) return RefuseArguments(read);

  Connection connection(cluster);
  const ClusterWaits waits = AskForWaits(connection.client, action, actors.empty() ? "*" : actors)
                                 .wait(connection.wait_scope());
  std::cout << (cluster.json ? WaitsAsJson(waits) : WaitsAsText(waits, action)) << std::flush;
  if (!waits.errors.empty())
    throw Failed(absl::StrCat(waits.errors.size(), " shards are left out: ", waits.errors.front()));
  if (action == WaitsAction::LIST || !waits.entries.empty()) return 0;
  throw Failed(absl::StrCat("nothing to end at ", actors, ": see `troupe waits`"));
}

}  // namespace troupe
