#include "restart_command.h"

#include <algorithm>
#include <functional>
#include <iostream>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "connection.h"
#include "operator_command.h"
#include "troupe/actors/client_access.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/ops/status/findings.h"
#include "troupe/ops/status/rollout_judge.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/program_build.h"
#include "troupe/runtime/shell_word.h"

namespace troupe {
namespace {

constexpr absl::Duration kStatusLimit = absl::Seconds(1);
constexpr absl::Duration kLookEvery = absl::Milliseconds(200);
constexpr absl::Duration kEndLimit = absl::Seconds(5);
constexpr int kMeasureSecondsMax = 10;

struct RestartOptions {
  ClusterAccess cluster;
  int patience_seconds = 120;
  int watch_seconds = 10;
  std::vector<std::string> only;  // Empty for all nodes.
  bool fewer_replicas = false;    // Goes on although there are fewer nodes than replicas.
};

// Returns true if each shard has enough in-sync replicas on other nodes than `node`.
bool ShardsCanSpare(const ClusterState& map, Boot node) {
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const auto is_other = [&](ReplicaId replica) { return replica != node && map.IsUp(replica); };
    if (std::ranges::count_if(map.shards[id].isr, is_other) < map.min_isr(id)) return false;
  }
  return true;
}

// The functions throw kj::Exception with what the operator should read.
class RollingRestart {
 public:
  explicit RollingRestart(const RestartOptions& options)
      : options_(options), connection_(options.cluster), report_(Ask()), judge_(report_) {}

  void Run() {
    const std::vector<std::string> names = ChooseNodes();
    if (watches() && judge_.NeedsPresentRates()) MeasurePresentRates();
    for (const std::string& name : names) {
      AwaitRoomFor(name);
      const uint64_t old_build = Row(name).build;
      Restart(name);
      if (watches()) Watch(name);
      if (Row(name).build == old_build) unchanged_.push_back(name);
    }
    std::cout << (options_.only.empty() ? absl::StrCat("all ", names.size(), " nodes")
                                        : absl::StrJoin(names, ", "))
              << (options_.only.size() == 1 ? " was" : " were") << " restarted";
    // Someone may have forgotten to replace the program there.
    if (!unchanged_.empty() && unchanged_.size() < names.size())
      std::cout << "; the build has not changed on " << absl::StrJoin(unchanged_, ", ");
    std::cout << std::endl;
  }

 private:
  bool watches() const { return options_.watch_seconds > 0; }

  std::vector<std::string> ChooseNodes() const {
    std::vector<std::string> names = judge_.Order();
    for (const std::string& name : options_.only) {
      if (std::ranges::count(names, name) > 0) continue;
      throw Failed(absl::StrCat("--only: the cluster has no node named \"", name, "\"; it has ",
                                absl::StrJoin(names, ", ")));
    }
    std::erase_if(names, [this](const std::string& name) {
      return !options_.only.empty() && std::ranges::count(options_.only, name) == 0;
    });
    return names;
  }

  void MeasurePresentRates() {
    const int seconds = std::min(options_.watch_seconds, kMeasureSecondsMax);
    std::cout << "measures for " << seconds << " s how much work fails already" << std::endl;
    for (const absl::Time end = absl::Now() + absl::Seconds(seconds); absl::Now() < end;) Look();
    judge_.OnPresentRates(report_);
  }

  bool IsWhole() const { return report_.healthy(); }

  // Waits until the cluster can do without the node. A bad build may keep the cluster from ever
  // being whole, so for a node that is to be taken back, it is enough that the others are.
  void AwaitRoomFor(const std::string& name) {
    const auto is_well = [](const NodeRow& node) {
      return node.state == "up" && node.answer.trouble.empty();
    };
    const auto others_suffice = [&] {
      const NodeRow& node = Row(name);
      return (!options_.only.empty() || judge_.IsKnownToBeBad(node)) &&
             node.answer.trouble.empty() && report_.nodes.size() >= 3 &&
             std::ranges::all_of(report_.nodes,
                                 [&](auto& other) { return &other == &node || is_well(other); }) &&
             ShardsCanSpare(*ClientAccess(connection_.client).map(), node.boot);
    };
    bool said = false;
    const bool ready = Await([&] {
      if (IsWhole() || others_suffice()) return true;
      if (!std::exchange(said, true))
        std::cout << name << ": waits for the cluster. " << Summary(report_) << std::endl;
      return false;
    });
    if (!ready)
      ThrowLate("not all nodes are up with all their replicas, so no node can be missed now");
    const auto replicas = report_.replicas_possible, wanted = uint64_t{report_.config.replicas};
    if (IsWhole() && (replicas < 2 || (replicas < wanted && !options_.fewer_replicas))) {
      throw Failed(
          absl::StrCat("each actor has only ", replicas, " of ", wanted,
                       " replicas, because nodes are missing. Start them first",
                       replicas < 2 ? "" : ", or add --fewer-replicas if there are no more nodes"));
    }
  }

  void Restart(const std::string& name) {
    const NodeRow old = Row(name);
    std::cout << name << ": exits" << std::endl;
    const absl::Time begun = absl::Now();
    const Route route = ClientAccess(connection_.client).RouteTo(name).value_or(old.address);
    const OperatorReply reply =
        AskNode(connection_.machine->control(), route, options_.cluster.cluster_name,
                {OperatorRequest::Kind::kEnd, {}}, kEndLimit)
            .wait(connection_.wait_scope());
    if (!reply.status.ok()) throw Failed(std::string(reply.status.message()));
    judge_.OnEnding(old);
    restarted_.push_back(name);
    if (!Await([&] { return Row(name).boot > old.boot && IsWhole(); })) {
      ThrowLate(absl::StrCat(name,
                             " is not back with all replicas. See its log, or why its supervisor "
                             "does not start it"));
    }
    judge_.OnBack(report_);
    const uint64_t build = Row(name).build;
    std::cout << absl::StrFormat("%s: back with all replicas after %.1f s, with %s build %s", name,
                                 absl::ToDoubleSeconds(absl::Now() - begun),
                                 build == old.build ? "the same" : "the new", NameOfBuild(build))
              << std::endl;
  }

  // A node runs no actor until primaries have moved back to it, which takes some seconds. So the
  // watch lasts up to twice as long while they are on their way.
  void Watch(const std::string& name) {
    const absl::Time begun = absl::Now();
    const absl::Duration time = absl::Seconds(options_.watch_seconds);
    const auto arrives = [&name](const MoveRow& move) {
      return move.to == name && move.what == MoveRow::What::kPrimaries;
    };
    do {
      Look();
      if (const auto harm = judge_.FindHarm(report_)) ThrowHarm(*harm);
    } while (absl::Now() < begun + (std::ranges::any_of(report_.moves, arrives) ? 2 : 1) * time);
    if (const auto slowness = judge_.FindSlowness(report_)) ThrowHarm(*slowness);
    const CallCounts counts = judge_.CallsOfNewProcess(report_);
    std::cout << absl::StrFormat("%s: watched for %.0f s: ", name,
                                 absl::ToDoubleSeconds(absl::Now() - begun))
              << (counts.calls == 0 ? "no crash, but it has had no calls that could show errors"
                                    : absl::StrCat("no crash, and ", counts.failed + counts.refused,
                                                   " errors in ", counts.calls, " calls"))
              << std::endl;
  }

  StatusReport Ask() {
    return AskForStatus(connection_.client, kStatusLimit + connection_.link_time)
        .wait(connection_.wait_scope());
  }

  // Waits a moment, and renews report_.
  void Look() {
    ClientAccess(connection_.client)
        .timer()
        .afterDelay(ToKj(kLookEvery))
        .wait(connection_.wait_scope());
    report_ = Ask();
    if (!watches() || restarted_.empty()) return;
    if (const auto crash = judge_.FindCrash(report_)) ThrowHarm(*crash);
  }

  // Returns false if `done` does not become true within the patience.
  bool Await(const std::function<bool()>& done) {
    const absl::Time late = absl::Now() + absl::Seconds(options_.patience_seconds);
    while (!done()) {
      if (absl::Now() >= late) return false;
      Look();
    }
    return true;
  }

  // A node that has handed over its shards may be missing from a report until it is back.
  const NodeRow& Row(const std::string& name) const {
    const auto row = std::ranges::find(report_.nodes, name, &NodeRow::name);
    return row == report_.nodes.end() ? absent_ : *row;
  }

  std::string WayBack() const {
    if (restarted_.empty()) return "";
    return absl::StrCat(
        "\nTo go back, install the former program, and run: troupe rolling-restart --only ",
        QuoteForShell(absl::StrJoin(restarted_, ",")),
        options_.fewer_replicas ? " --fewer-replicas" : "");
  }
  [[noreturn]] void ThrowLate(const std::string& what) const {
    throw Failed(absl::StrCat("after ", options_.patience_seconds, " s, ", what,
                              ". The state of the cluster: ", Summary(report_), WayBack()));
  }
  [[noreturn]] void ThrowHarm(const std::string& what) const {
    throw Failed(absl::StrCat("stopped after the restart of ", restarted_.back(), ": ", what,
                              WayBack(), "\nTo go on whatever happens to calls, add --watch 0"));
  }

  const RestartOptions& options_;
  Connection connection_;
  StatusReport report_;  // The newest one.
  RolloutJudge judge_;
  std::vector<std::string> restarted_;
  std::vector<std::string> unchanged_;  // Those that came back with the same build.
  const NodeRow absent_ = [] {
    NodeRow row;
    row.answer.trouble = "it is not in the cluster";
    return row;
  }();
};

}  // namespace

int RunRestartCommand(const std::vector<std::string>& arguments) {
  RestartOptions options;
  Flags flags;
  flags.Number(
      "watch", options.watch_seconds, {0, 86400},
      "Seconds to watch each node when it is back. The command stops at a crash, if more calls or "
      "workflows fail, if more workflows get stuck or dead letters arise, or if calls get much "
      "slower. With 0, it stops at none of these.");
  flags.Add({"only", "NODE,...", "", "names of nodes",
             "Restarts only these nodes, to try a build or to take it back."},
            [&options](const std::string& value) {
              options.only = absl::StrSplit(value, ',', absl::SkipEmpty());
              return !options.only.empty();
            });
  flags.Number("patience", options.patience_seconds, {1, 86400},
               "Seconds to wait until a node is back.");
  flags.Switch("fewer-replicas", options.fewer_replicas,
               "Restarts the nodes although there are fewer nodes than replicas of each actor.");
  AddClusterFlags(flags, options.cluster);
  if (auto read = flags.Read(arguments); !read.ok()) return RefuseArguments(read);
  RollingRestart(options).Run();
  return 0;
}

}  // namespace troupe
