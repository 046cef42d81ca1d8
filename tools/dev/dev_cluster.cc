#include "dev_cluster.h"

#include <fcntl.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "connection.h"
#include "dev_addresses.h"
#include "dev_terminal.h"
#include "troupe/ops/status/findings.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

// No step takes this long with a little data, so a user would begin to wonder.
constexpr absl::Duration kRemindEvery = absl::Seconds(10);
// Nodes that end together need less than a second. A kill loses nothing that is on their disks.
constexpr absl::Duration kNodesEndLimit = absl::Seconds(5);
// Nodes log each client that asks before they have formed a cluster, which takes them a second.
constexpr absl::Duration kFoundingTime = absl::Milliseconds(1500);
constexpr absl::Duration kAskLimit = absl::Seconds(1);
// In seconds. Both outlast the pause of a node that was killed, and are short enough for somebody
// who waits to replace a build that keeps crashing.
constexpr const char* kBackupPatience = "10";
constexpr const char* kRestartPatience = "30";

const DevOptions& WithProgram(const DevOptions& options) {
  if (std::filesystem::is_regular_file(options.program)) return options;
  throw Failed(absl::StrCat("dev: there is no program ", options.program,
                            ". Build it first, or name the node's program: troupe dev PROGRAM"));
}

OwnFd CreateWorkFile(const std::filesystem::path& path) {
  OwnFd file(::open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (file) return file;
  throw Failed(absl::StrCat("dev: cannot create ", path.string(), ": ", ErrnoText(errno)));
}

}  // namespace

DevCluster::DevCluster(const DevOptions& options)
    : options_(WithProgram(options)), builds_(options.program, folder_.work()) {
  RequireFreeAddresses(options.addresses);
  for (size_t i = 0; i < options.addresses.size(); ++i) {
    const DevNode& node = nodes_.emplace_back(options, folder_, log_, i + 1);
    if (options.reset) std::filesystem::remove_all(folder_.DataOf(node.name()));
  }
}

void DevCluster::Run() {
  HoldStopSignals();
  try {
    Serve();
  } catch (const Stopped&) {
    SayAsDev("stops the nodes");
    EndNodes();
    SayAsDev("has stopped. The data stays in .troupe");
  }
}

void DevCluster::Serve() {
  Await([this] { return absl::StrCat("a whole program in ", options_.program); },
        [this] { return next_ != nullptr; });
  wanted_ = std::exchange(next_, nullptr);
  for (const absl::Time founded = absl::Now() + kFoundingTime; absl::Now() < founded;) Tick();
  AwaitWholeCluster();
  while (true) {
    while (next_ == nullptr) Tick();
    Update(std::exchange(next_, nullptr));
  }
}

void DevCluster::Update(const SharedDevBuild& build) {
  SayAsDev(
      absl::StrCat(options_.program, " has changed; checks ", build->name, " against the data"));
  const OwnFd backup = CreateWorkFile(folder_.work() / "backup");
  const Trouble no_backup =
      RunTroupe("a backup",
                {"backup", "-", "--temporary", "--with-memory-only", "--patience", kBackupPatience},
                backup.get(), [this] { return next_ != nullptr; });
  const Trouble refusal = no_backup ? no_backup : Check(*build, backup.get());
  if (next_ != nullptr) {
    SayAsDev(absl::StrCat("skips ", build->name, ", because there is a newer one"));
  } else if (!refusal) {
    TryOnFirstNode(build);
    RestartInTurn();
    AwaitWholeCluster();
  } else if (no_backup && AskNodes()) {
    // The new build may be the fix for nodes that keep crashing.
    SayAsDev(absl::StrCat("cannot check ", build->name,
                          ", because the nodes do not serve: ", *no_backup));
    RestartTogether(build);
    AwaitWholeCluster();
  } else {
    SayAsDev(absl::StrCat(build->name, " is refused, and ", wanted_->name, " goes on: ", *refusal));
    SayAsDev(no_backup ? "to run it without a check, start troupe dev again"
                       : "fix the program, or drop the data by Ctrl-C and `troupe dev --reset`");
  }
}

DevCluster::Trouble DevCluster::Check(const DevBuild& build, int backup) {
  ::lseek(backup, 0, SEEK_SET);
  std::vector<std::string> command = {build.copy, "--check-backup", "-"};
  std::ranges::copy(UserFlagsOfNode(options_, 1), std::back_inserter(command));
  const Trouble trouble = RunToEnd(absl::StrCat("the check of ", build.name), command,
                                   {.input = backup}, [this] { return next_ != nullptr; });
  return trouble ? Trouble(absl::StrCat("its check ", *trouble)) : std::nullopt;
}

// The check runs only a part of the program. If the node fails, OnEnded() goes back to `fallback_`.
void DevCluster::TryOnFirstNode(const SharedDevBuild& build) {
  // Nodes that are down start with the new build, too, and this restart waits for them.
  const auto first = std::ranges::find_if(nodes_, &DevNode::runs);
  fallback_ = std::exchange(wanted_, build);
  const Trouble trouble = first == nodes_.end() ? std::nullopt : Restart(*first);
  fallback_ = nullptr;
  if (!trouble || wanted_ != build) return;
  SayAsDev(absl::StrCat("cannot restart the nodes in turn: ", *trouble));
  RestartTogether(build);
}

void DevCluster::RestartInTurn() {
  for (const DevNode& node : nodes_) {
    const Trouble trouble = Restart(node);
    if (!trouble) continue;
    SayAsDev(absl::StrCat("cannot restart the nodes in turn: ", *trouble));
    return RestartTogether(wanted_);
  }
}

DevCluster::Trouble DevCluster::Restart(const DevNode& node) {
  // A node that is down needs no help: Tick() starts it with the wanted build.
  if (!node.runs() || node.build() == wanted_) return std::nullopt;
  const SharedDevBuild build = wanted_;
  return RunTroupe(
      absl::StrCat("the restart of ", node.name()),
      {"rolling-restart", "--only", node.name(), "--watch", "0", "--patience", kRestartPatience},
      -1, [&] { return wanted_ != build; });
}

void DevCluster::RestartTogether(const SharedDevBuild& build) {
  SayAsDev(absl::StrCat("restarts all nodes at once with ", build->name));
  if (!EndNodes()) throw Stopped();
  wanted_ = build;
}

// Gives way to a newer build, because this one may never come up.
void DevCluster::AwaitWholeCluster() {
  Trouble trouble = "no node runs";
  Await([&] { return absl::StrCat("the nodes: ", *trouble); },
        [&] {
          if (std::ranges::all_of(nodes_, &DevNode::runs)) trouble = AskNodes();
          return !trouble || next_ != nullptr;
        });
  if (trouble) return;
  SayAsDev(absl::StrCat(wanted_->name, " runs on all nodes. Dashboard: http://",
                        options_.addresses.front(), "/"));
  if (std::exchange(has_been_up_, true)) return;
  SayAsDev(absl::StrCat("for other terminals: export TROUPE_NODES=",
                        absl::StrJoin(options_.addresses, ",")));
  SayAsDev(absl::StrCat("waits for new builds of ", options_.program, ". Ctrl-C stops the nodes"));
}

bool DevCluster::EndNodes() {
  for (const DevNode& node : nodes_) node.AskToEnd();
  const absl::Time late = absl::Now() + kNodesEndLimit;
  bool goes_on = true;
  while (goes_on && absl::Now() < late && !std::ranges::all_of(nodes_, &DevNode::HasEnded))
    goes_on = PauseUnlessStopped();
  for (DevNode& node : nodes_) node.Kill();
  return goes_on;
}

void DevCluster::Tick() {
  if (!PauseUnlessStopped() || log_.ended()) throw Stopped();
  const absl::Time now = absl::Now();
  if (SharedDevBuild build = builds_.Look(now)) next_ = std::move(build);
  if (wanted_ == nullptr) return;
  for (DevNode& node : nodes_) {
    if (const auto ending = node.Keep(wanted_, now)) OnEnded(node, *ending);
  }
}

void DevCluster::OnEnded(const DevNode& node, const DevNode::Ending& ending) {
  using Cause = DevNode::Ending::Cause;
  if (!has_been_up_ && ending.cause == Cause::kExit) {
    throw Failed(absl::StrCat("dev: ", node.name(), " ", ending.how,
                              " before the cluster was up; see its log above. If the program no "
                              "longer fits the data, `troupe dev --reset` deletes the data"));
  }
  if (fallback_ != nullptr && ending.build == wanted_ && ending.cause != Cause::kKill) {
    SayAsDev(absl::StrCat(wanted_->name, " is refused, and ", fallback_->name,
                          " goes on: ", node.name(), " ", ending.how));
    wanted_ = std::exchange(fallback_, nullptr);
  } else if (ending.build == wanted_) {
    node.Report(ending);
  } else {
    SayAsDev(absl::StrCat(node.name(), " ", ending.how));  // The next Tick() starts it.
  }
}

void DevCluster::Await(const std::function<std::string()>& what, const Condition& done) {
  absl::Time remind = absl::Now() + kRemindEvery;
  for (Tick(); !done(); Tick()) {
    if (absl::Now() < remind) continue;
    SayAsDev(absl::StrCat("still waits for ", what()));
    remind = absl::Now() + kRemindEvery;
  }
}

DevCluster::Trouble DevCluster::RunToEnd(const std::string& what,
                                         const std::vector<std::string>& command,
                                         DevStreams streams, const Condition& gives_up) {
  const auto process = StartDevProcess(command, streams);
  if (!process.ok()) return absl::StrCat("has failed: ", process.status().message());
  Await([&] { return what; }, [&] { return (*process)->ended() || gives_up(); });
  const int status = (*process)->End();
  return status == 0 ? std::nullopt : Trouble(HowItEnded(status));
}

DevCluster::Trouble DevCluster::RunTroupe(const std::string& what,
                                          std::vector<std::string> arguments, int output,
                                          const Condition& gives_up) {
  arguments.insert(arguments.begin(), kOwnProgram);
  arguments.insert(arguments.end(), {"--nodes", absl::StrJoin(options_.addresses, ","), "--cluster",
                                     options_.cluster_name});
  const std::filesystem::path path = folder_.work() / "messages";
  const OwnFd messages = CreateWorkFile(path);
  Trouble trouble = RunToEnd(
      what, arguments, {.output = output < 0 ? messages.get() : output, .errors = messages.get()},
      gives_up);
  if (!trouble) return trouble;
  // The other lines show progress, or give advice that is meant for an operator.
  std::ifstream lines(path);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("troupe: ")) return absl::StrCat(what, " has failed: ", line.substr(8));
  }
  return absl::StrCat(what, " ", *trouble);
}

DevCluster::Trouble DevCluster::AskNodes() const {
  ClusterAccess access;
  access.nodes = options_.addresses;
  access.cluster_name = options_.cluster_name;
  if (const char* certs = std::getenv("TROUPE_CERTS")) access.certs = certs;
  Trouble trouble;
  auto failure = kj::runCatchingExceptions([&] {
    Connection connection(access);
    const StatusReport report =
        AskForStatus(connection.client, kAskLimit).wait(connection.wait_scope());
    // Just after a restart, the map may still show the former processes as up.
    const size_t answers = std::ranges::count_if(
        report.nodes, [](const NodeRow& node) { return node.answer.trouble.empty(); });
    if (!report.healthy() || answers < nodes_.size()) trouble = Summary(report);
  });
  KJ_IF_MAYBE (e, failure) trouble = Words(*e);
  return trouble;
}

}  // namespace troupe
