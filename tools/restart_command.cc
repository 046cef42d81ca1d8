#include "restart_command.h"

#include <algorithm>
#include <functional>
#include <iostream>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "connection.h"
#include "operator_command.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/ops/status/findings.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kStatusLimit = absl::Seconds(1);
constexpr absl::Duration kLookEvery = absl::Milliseconds(200);
constexpr absl::Duration kEndLimit = absl::Seconds(5);

class RollingRestart {
 public:
  RollingRestart(const ClusterAccess& cluster, absl::Duration patience, bool fewer_copies)
      : cluster_(cluster), patience_(patience), fewer_copies_(fewer_copies), connection_(cluster) {}

  int Run() {
    auto report = Await([](const StatusReport& now) { return now.healthy(); });
    if (!report)
      return Complain("not every actor has all its copies, so no node can be missed now");
    const auto copies = report->copies_possible, wanted = uint64_t{report->config.replicas};
    if (copies < 2 || (copies < wanted && !fewer_copies_)) {
      std::cerr << "troupe: each actor has only " << copies << " of " << wanted
                << " copies, because nodes are missing. Start them first"
                << (copies < 2 ? "" : ", or add --fewer-copies if there are no more nodes")
                << std::endl;
      return 1;
    }
    std::vector<NodeRow> nodes = report->nodes;
    std::erase_if(nodes, [](const NodeRow& node) { return node.state != "up"; });
    // Restarts the coordinator last, so that the nodes have to agree on a new coordinator only
    // once.
    std::stable_partition(nodes.begin(), nodes.end(),
                          [&](const NodeRow& node) { return node.name != report->coordinator; });
    for (const NodeRow& node : nodes) {
      if (const int code = Restart(node, nodes.size()); code != 0) return code;
    }
    std::cout << "all " << nodes.size() << " nodes were restarted" << std::endl;
    return 0;
  }

 private:
  int Restart(const NodeRow& node, size_t nodes) {
    std::cout << node.name << ": ends ... " << std::flush;
    const absl::Time begun = absl::Now();
    const Way way = connection_.client.WayTo(node.name).value_or(node.address);
    const OperatorReply reply = AskNode(connection_.machine->control(), way, cluster_.cluster_name,
                                        {OperatorRequest::Kind::kEnd, {}}, kEndLimit)
                                    .wait(connection_.wait_scope());
    if (!reply.status.ok()) {
      std::cout << "refused" << std::endl;
      std::cerr << "troupe: " << std::string(reply.status.message()) << std::endl;
      return 1;
    }
    const auto back = Await([&](const StatusReport& now) {
      return now.healthy() && now.nodes_up >= nodes &&
             std::ranges::any_of(now.nodes, [&](const NodeRow& one) {
               return one.name == node.name && one.boot > node.boot && one.state == "up";
             });
    });
    if (!back) {
      std::cout << "not back" << std::endl;
      return Complain(absl::StrCat(node.name,
                                   " is not back with all copies. Start it again, or look why its "
                                   "supervisor does not; then run this command again"));
    }
    std::cout << absl::StrFormat("back with all copies after %.1f s\n",
                                 absl::ToDoubleSeconds(absl::Now() - begun));
    return 0;
  }

  // Polls the cluster's status until `done` returns true for it, and returns this status. Returns
  // nullopt if that takes longer than patience_.
  std::optional<StatusReport> Await(const std::function<bool(const StatusReport&)>& done) {
    const absl::Time late = absl::Now() + patience_;
    while (absl::Now() < late) {
      StatusReport now =
          AskForStatus(connection_.client, kStatusLimit).wait(connection_.wait_scope());
      last_ = Summary(now);
      if (done(now)) return now;
      connection_.client.timer().afterDelay(ToKj(kLookEvery)).wait(connection_.wait_scope());
    }
    return std::nullopt;
  }

  int Complain(const std::string& what) const {
    std::cerr << "troupe: after " << absl::FormatDuration(patience_) << ", " << what
              << ". The state of the cluster: " << last_ << std::endl;
    return 1;
  }

  const ClusterAccess& cluster_;
  const absl::Duration patience_;
  const bool fewer_copies_;  // Goes on although there are fewer nodes than copies.
  Connection connection_;
  std::string last_;  // Summary of the last report.
};

}  // namespace

int RunRestartCommand(const std::vector<std::string>& arguments) {
  ClusterAccess cluster;
  int seconds = 120;
  bool fewer_copies = false;
  Flags flags;
  AddClusterFlags(flags, cluster);
  flags.Number("patience", seconds, {1, 86400}, "Seconds to wait for each node.");
  flags.Switch("fewer-copies", fewer_copies,
               "Restarts the nodes although there are fewer nodes than copies of each actor.");
  if (auto read = flags.Read(arguments); !read.ok()) return RefuseArguments(read);
  return RollingRestart(cluster, absl::Seconds(seconds), fewer_copies).Run();
}

}  // namespace troupe
