#include "run_cluster.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <utility>

#include <sys/wait.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

RunCluster::RunCluster(Host& host, const RunOptions& options, RunPlan plan, Console& console)
    : host_(host),
      options_(options),
      plan_(std::move(plan)),
      console_(console),
      nodes_(plan_.nodes.size()) {}

// Tells all nodes to end at the same time, so that no node has time to log errors about the death
// of another.
RunCluster::~RunCluster() noexcept(false) {
  for (Node& node : nodes_) {
    if (node.link != nullptr) node.link->Close();
  }
}

std::function<void(std::function<void()>)> RunCluster::Poster() const {
  return [&host = host_, alive = std::weak_ptr(alive_)](std::function<void()> event) {
    host.PostControl([alive, event = std::move(event)] {
      if (!alive.expired()) event();
    });
  };
}

void RunCluster::StartKeeper(size_t node) {
  auto process = StartProcess(plan_.nodes[node].keeper, ChildRole::kKeeper);
  if (!process.ok()) return OnDeath(node, absl::StrCat("failed: ", process.status().message()));
  const auto post = Poster();
  KeeperLink::Events events{
      [=, this](KeeperMessage message) { post([=, this] { OnMessage(node, message); }); },
      [=, this](int status, std::string why) { post([=, this] { OnClosed(node, status, why); }); }};
  auto& link = nodes_[node].link;
  link =
      std::make_unique<KeeperLink>(*std::move(process), console_.output, console_.errors, events);
  for (const KeeperMessage& order : plan_.nodes[node].orders) link->Send(order);
}

void RunCluster::StartNode(size_t index) {
  Node& node = nodes_[index];
  node.resting = false;
  node.wanted = !node.ready;
  if (node.link == nullptr) return StartKeeper(index);
  if (!node.ready) return;
  KeeperMessage order{KeeperMessage::kStart, plan_.nodes[index].command};
  order.fields.push_back("--cluster=" + cluster_name_);
  order.fields.push_back("--join=" + absl::StrJoin(FounderAddresses(), ","));
  // A node creates a new cluster only when it has found --expect nodes. A restarted node must join
  // the existing cluster instead. So once the cluster has formed, --expect is one higher than the
  // number of nodes in --join.
  order.fields.push_back(absl::StrCat("--expect=", Founders().size() + (formed_ ? 1 : 0)));
  node.link->Send(order);
  roster_.OnStarted(index);  // A map may list the process before its keeper reports it.
  node.started = true;
  node.listens = false;
}

void RunCluster::OnMessage(size_t index, const KeeperMessage& message) {
  Node& node = nodes_[index];
  if (message.kind == KeeperMessage::kHello && message.field(0) != kKeeperVersion) {
    node.failure = "its computer has another version of the command troupe";
    node.link->Close();
  } else if (message.kind == KeeperMessage::kFailed) {
    node.failure = message.field(0);
  } else if (message.kind == KeeperMessage::kReady && node.failure.empty()) {
    node.ready = true;
    node.address = message.field(0);
    node.cores = std::atoi(message.field(1).c_str());
    if (node.wanted) StartNode(index);
  } else if (message.kind == KeeperMessage::kStarted) {
    node.pid = message.field(0);
    if (formed_) console_.Say(absl::StrCat(Named(index), " starts again: pid ", node.pid));
  } else if (message.kind == KeeperMessage::kDied) {
    OnNodeEnded(index, std::atoi(message.field(0).c_str()));
  } else if (message.kind == KeeperMessage::kWantsInput) {
    const std::string offset = message.field(0);
    input_.Ask(index, std::strtoull(offset.c_str(), nullptr, 10),
               [=, this, post = Poster()](absl::StatusOr<std::string> piece) {
                 post([=, this] { OnInput(index, offset, piece); });
               });
  }
}

void RunCluster::OnInput(size_t node, const std::string& offset,
                         const absl::StatusOr<std::string>& piece) {
  if (!piece.ok()) {
    input_failure_ = std::string(piece.status().message());
  } else if (nodes_[node].started) {
    nodes_[node].link->Send({KeeperMessage::kInput, {offset, *piece}});
  }
}

void RunCluster::OnNodeEnded(size_t index, int status) {
  const Node& node = nodes_[index];
  std::string what = absl::StrCat("(pid ", node.pid, ") died: it ", HowItEnded(status));
  // Once a node listens, it handles SIGTERM and SIGINT by exiting with code 0. So this exit code
  // also counts as a kill.
  const bool killed = WasKilled(status) || (node.listens && status == 0);
  if (!formed_) what += " while it started";
  if (!formed_ && !killed && options_.role == ProgramRole::kNode) {
    what += WIFSIGNALED(status)
                ? absl::StrCat(": ", options_.program, " has crashed before any rank ran")
                : absl::StrCat(": is ", options_.program,
                               " a troupe::Program, and does it accept its settings?");
  }
  OnDeath(index, what, killed ? Cause::kKilled : Cause::kOwnFault);
}

void RunCluster::OnClosed(size_t index, int status, const std::string& why) {
  Node& node = nodes_[index];
  node.link = nullptr;
  const bool was_ready = std::exchange(node.ready, false);
  if (!node.failure.empty()) return OnDeath(index, "failed: " + std::exchange(node.failure, ""));
  if (!was_ready) {
    return OnDeath(index, "cannot be reached: the command " + why,
                   WasKilled(status) ? Cause::kKilled : Cause::kOwnFault);
  }
  // The node's parent process (its keeper) has ended. If `resting` is set, the node had died before
  // and its restart is already scheduled, so there is no new death to report.
  if (node.resting) return;
  OnDeath(index, "is lost: the command that reaches it " + why, Cause::kKilled);
}

void RunCluster::OnDeath(size_t index, const std::string& what, Cause cause) {
  Node& node = nodes_[index];
  const bool ran = !std::exchange(node.pid, "").empty();
  node.started = node.wanted = node.joined = node.killed = false;
  const std::string text = absl::StrCat(Named(index), " ", what);
  const bool away = roster_.IsAway(index);
  if (!away && (formed_ || last_death_.empty())) {
    last_death_ = text;
    last_cause_ = cause;
  }
  if (!formed_ || std::exchange(node.resting, true)) return;
  if (ran) ++deaths_;
  if (ran || !away) console_.Say(text);
  const absl::Duration pause = roster_.OnDeath(index);
  if (!away && roster_.IsAway(index)) {
    console_.Say(absl::StrCat(Named(index), " stays away, and is tried again every ",
                              absl::FormatDuration(pause)));
  }
  restarts_->add(host_.timer().afterDelay(ToKj(pause)).then([this, index] { StartNode(index); }));
}

std::optional<std::string> RunCluster::Check() {
  if (!input_failure_.empty()) throw Failed(input_failure_);
  if (console_.output.broken()) throw Failed("cannot write to the standard output");
  const absl::Time now = host_.clock().Now();
  for (size_t i = 0; i < nodes_.size(); ++i) {
    // Its ranks may still run, and the cluster lacks its vote.
    if (roster_.StandsStill(now, i)) KillNode(i, "because the others do not hear from it");
  }
  return roster_.WhyLost(now);
}

void RunCluster::KillNode(size_t index, const char* why) {
  Node& node = nodes_[index];
  if (!node.started || std::exchange(node.killed, true)) return;
  node.link->Send({KeeperMessage::kKill});
  console_.Say(absl::StrCat("killing ", Named(index), " (pid ", node.pid, ") ", why));
}

void RunCluster::OnMap() {
  roster_.OnMap(client_->map());
  for (size_t i = 0; i < nodes_.size(); ++i) {
    Node& node = nodes_[i];
    if (!node.started || !roster_.IsMember(i) || std::exchange(node.joined, true)) continue;
    node.link->Send({KeeperMessage::kJoined});
  }
}

bool RunCluster::Kill(const std::string& name) {
  const auto planned = std::ranges::find(plan_.nodes, name, &PlannedNode::name);
  const auto index = static_cast<size_t>(planned - plan_.nodes.begin());
  if (index == nodes_.size() || !roster_.IsMember(index)) return false;
  if (std::ranges::any_of(nodes_, &Node::killed)) return false;
  KillNode(index, "as planned");
  return true;
}

void RunCluster::SignalRanks(int signal) {
  if (!formed_ || options_.role != ProgramRole::kRank) {
    return console_.Say(absl::StrCat("signal ", signal, " is ignored: ",
                                     formed_ ? "a troupe::Program gets none" : "no rank runs yet"));
  }
  for (const Node& node : nodes_) {
    if (node.started) node.link->Send({KeeperMessage::kSignal, {absl::StrCat(signal)}});
  }
}

kj::Promise<void> RunCluster::Terminate() {
  constexpr auto kGrace = 2 * kj::SECONDS;
  if (!formed_ || options_.role != ProgramRole::kRank) return kj::READY_NOW;
  SignalRanks(SIGTERM);
  StopRestarts();
  return host_.timer().afterDelay(kGrace);
}

void RunCluster::StopRestarts() {
  formed_ = false;
  client_.reset();
  restarts_.emplace(host_.log(), "a node was not started again");
  for (Node& node : nodes_) node.wanted = node.resting = false;
}

std::string RunCluster::LastDeath() const {
  return last_death_.empty() ? "" : "; last of all, " + last_death_;
}

std::string RunCluster::Named(size_t node) const {
  return absl::StrCat("node ", plan_.nodes[node].name, plan_.nodes[node].place);
}

}  // namespace troupe
