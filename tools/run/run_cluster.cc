#include "run_cluster.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <sys/wait.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr auto kStartLookPause = 2 * kj::MILLISECONDS;
constexpr size_t kRunFoundersMax = 16;  // Further nodes join the cluster of the first ones.
// If a node is killed while the cluster starts, the launcher starts all nodes again. It gives up
// after this many attempts: the kills then probably come from a lack of memory, not from a person
// or a test.
constexpr int kRunStartsMax = 10;

std::vector<std::string> NamesIn(const RunPlan& plan) {
  std::vector<std::string> names;
  for (const PlannedNode& node : plan.nodes) names.push_back(node.name);
  return names;
}

// Returns a text such as "ranks 4-7". The ranks of one node have consecutive numbers.
std::string RanksOn(const std::string& node, const std::vector<std::string>& nodes_of_ranks) {
  const auto first = std::ranges::find(nodes_of_ranks, node) - nodes_of_ranks.begin();
  const auto count = std::ranges::count(nodes_of_ranks, node);
  if (count == 0) return "no ranks";
  return count == 1 ? absl::StrCat("rank ", first)
                    : absl::StrCat("ranks ", first, "-", first + count - 1);
}

}  // namespace

RunCluster::RunCluster(Host& host, const RunOptions& options, RunPlan plan, Console& console)
    : host_(host),
      options_(options),
      plan_(std::move(plan)),
      console_(console),
      roster_(NamesIn(plan_)),
      nodes_(plan_.nodes.size()),
      restarts_(host.log(), "a node was not started again") {}

// Tells all nodes to end at the same time, so that no node has time to log errors about the death
// of another.
RunCluster::~RunCluster() noexcept(false) {
  for (Node& node : nodes_) {
    if (node.link != nullptr) node.link->Close();
  }
}

Task<std::vector<std::string>> RunCluster::Start() {
  // If one of the first nodes dies while they create the cluster, the others may wait for it for
  // ever (docs/protocol.md P2.11). The cluster has no state yet, so the launcher then ends all
  // nodes and tries again.
  for (int starts = 1;; ++starts) {
    auto forming = FormCluster();
    auto formed = co_await Settled(forming);
    if (last_death_.empty()) {
      if (formed.ok()) break;
      co_await Fail(kj::mv(formed.exception()));
    }
    if (last_cause_ == Cause::kOwnFault) co_await Fail(last_death_);
    if (starts == kRunStartsMax) {
      co_await Fail(absl::StrCat("nodes were killed in each of ", starts,
                                 " starts (has a computer too little memory?)", LastDeath()));
    }
    console_.Say(last_death_ + "; all nodes start again");
    auto ending = EndNodes();
    co_await ending;
  }
  std::vector<std::string> nodes_of_ranks = NodesOfRanks();
  if (ComputeNodes(*client_->map()).empty()) {
    co_await Fail(absl::StrCat(
        options_.program, " is a node, but runs no teams: its roles must include the default one"));
  }
  formed_ = true;
  for (size_t i = 0; i < nodes_.size() && !options_.quiet; ++i) {
    console_.Say(absl::StrCat(Named(i), ": pid ", nodes_[i].pid, ", address ", nodes_[i].address,
                              ", ", RanksOn(plan_.nodes[i].name, nodes_of_ranks)));
  }
  co_return nodes_of_ranks;
}

Task<void> RunCluster::FormCluster() {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (nodes_[i].link == nullptr) StartKeeper(i);
  }
  auto ready =
      AwaitAll([this](size_t i) { return nodes_[i].ready; }, "got no answer from its computer");
  co_await ready;
  NodesOfRanks();  // Throws if the ranks do not fit, before any node starts.
  const size_t founders = Founders().size();
  for (size_t i = 0; i < founders; ++i) StartNode(i);
  const absl::Time limit = host_.clock().Now() + options_.start_limit;
  for (size_t i = 0; i < founders; ++i) {
    auto listening = AwaitListening(i, limit);
    co_await listening;
  }
  client_.emplace(host_, ClientOptions{.nodes = Founders(), .name = "troupe run"});
  client_->OnMapChange([this](const ClusterState&) { OnMap(); });
  const std::string complaint =
      "listens, but has not joined the cluster (can the computers reach each other by TCP and "
      "UDP?)";
  auto founded =
      AwaitAll([=, this](size_t i) { return i >= founders || roster_.IsMember(i); }, complaint);
  co_await founded;
  for (size_t i = founders; i < nodes_.size(); ++i) StartNode(i);
  auto joined = AwaitAll([this](size_t i) { return roster_.IsMember(i); }, complaint);
  co_await joined;
  auto whole = AwaitAll([this](size_t) { return roster_.IsWhole(); },
                        "is a member, but the cluster has not made all its copies");
  co_await whole;
}

// Kills the nodes of a failed start, and forgets their cluster. The nodes' parent processes (the
// keepers) go on running, and keep the nodes' ports reserved.
Task<void> RunCluster::EndNodes() {
  client_.reset();
  for (Node& node : nodes_) {
    if (node.started) node.link->Send({KeeperMessage::kKill});
  }
  const absl::Time limit = host_.clock().Now() + options_.start_limit;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    while (nodes_[i].started) {
      if (host_.clock().Now() > limit) {
        co_await Fail(absl::StrCat(Named(i), " got no answer from its computer within ",
                                   absl::FormatDuration(options_.start_limit), " (--start-limit)"));
      }
      co_await host_.timer().afterDelay(kStartLookPause);
    }
  }
  roster_ = Roster(NamesIn(plan_));
  last_death_.clear();
}

// Waits until `done` is true for all nodes. `complaint` says what is wrong with a slow node.
Task<void> RunCluster::AwaitAll(std::function<bool(size_t)> done, std::string complaint) {
  const absl::Time limit = host_.clock().Now() + options_.start_limit;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    while (last_death_.empty() && !done(i)) {
      if (host_.clock().Now() > limit) {
        co_await Fail(absl::StrCat(Named(i), " ", complaint, " within ",
                                   absl::FormatDuration(options_.start_limit), " (--start-limit)"));
      }
      co_await host_.timer().afterDelay(kStartLookPause);
    }
  }
  if (!last_death_.empty()) co_await Fail(last_death_);
}

// A client that finds no node waits a second before it tries again, so the launcher waits until the
// node listens before it creates its client.
Task<void> RunCluster::AwaitListening(size_t node, absl::Time limit) {
  while (last_death_.empty()) {
    auto dialing = host_.network().Dial(nodes_[node].address, absl::Seconds(1));
    const Dialed dialed = co_await dialing;
    nodes_[node].listens = dialed.outcome == DialOutcome::kConnected;
    if (nodes_[node].listens) co_return;
    if (host_.clock().Now() > limit) {
      co_await Fail(absl::StrCat(
          Named(node), " does not listen at ", nodes_[node].address, " after ",
          absl::FormatDuration(options_.start_limit), " (--start-limit): is ", options_.program,
          " a troupe::Program", plan_.on_loopback ? "?" : ", and does a firewall allow the port?"));
    }
    co_await host_.timer().afterDelay(kStartLookPause);
  }
  co_await Fail(last_death_);
}

std::vector<std::string> RunCluster::NodesOfRanks() const {
  RunComputers computers = plan_.computers;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    int& slots = computers[plan_.computer_of_node[i]].slots;
    if (slots == 0) slots = std::clamp(nodes_[i].cores, 1, kRanksMax);
  }
  const auto placed = PlaceRanks(computers, plan_.computer_of_node, options_.team.ranks);
  if (!placed.ok()) throw Failed(std::string(placed.status().message()));
  std::vector<std::string> names;
  for (const size_t node : *placed) names.push_back(plan_.nodes[node].name);
  return names;
}

std::vector<std::string> RunCluster::Founders() const {
  std::vector<std::string> addresses;
  for (size_t i = 0; i < std::min(nodes_.size(), kRunFoundersMax); ++i) {
    addresses.push_back(nodes_[i].address);
  }
  return addresses;
}

void RunCluster::StartKeeper(size_t node) {
  auto process = StartProcess(plan_.nodes[node].keeper, WithoutParent::kGoesOn);
  if (!process.ok()) return OnDeath(node, absl::StrCat("failed: ", process.status().message()));
  auto post = [&host = host_, alive = std::weak_ptr(alive_)](std::function<void()> event) {
    host.PostControl([alive, event = std::move(event)] {
      if (!alive.expired()) event();
    });
  };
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
  order.fields.push_back("--join=" + absl::StrJoin(Founders(), ","));
  // A node creates a new cluster only when it has found --expect nodes. A restarted node must join
  // the existing cluster instead. So once the cluster has formed, --expect is one higher than the
  // number of nodes in --join.
  order.fields.push_back(absl::StrCat("--expect=", Founders().size() + (formed_ ? 1 : 0)));
  node.link->Send(order);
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
    roster_.OnStarted(index);
    if (formed_) console_.Say(absl::StrCat(Named(index), " starts again: pid ", node.pid));
  } else if (message.kind == KeeperMessage::kDied) {
    OnNodeEnded(index, std::atoi(message.field(0).c_str()));
  }
}

void RunCluster::OnNodeEnded(size_t index, int status) {
  const Node& node = nodes_[index];
  std::string what = absl::StrCat("(pid ", node.pid, ") died with ", DescribeEnd(status));
  // Once a node listens, it handles SIGTERM and SIGINT by exiting with code 0. So this exit code
  // also counts as a kill.
  const bool killed = WasKilled(status) || (node.listens && status == 0);
  if (!formed_) what += " while it started";
  if (!formed_ && !killed) {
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
    return OnDeath(index, "cannot be reached: the command ended with " + why,
                   WasKilled(status) ? Cause::kKilled : Cause::kOwnFault);
  }
  // The node's parent process (its keeper) has ended. If `resting` is set, the node had died before
  // and its restart is already scheduled, so there is no new death to report.
  if (node.resting) return;
  OnDeath(index, "is lost: the connection to it ended with " + why, Cause::kKilled);
}

void RunCluster::OnDeath(size_t index, const std::string& what, Cause cause) {
  Node& node = nodes_[index];
  node.pid.clear();
  node.started = node.wanted = node.joined = node.killed = false;
  const std::string text = absl::StrCat(Named(index), " ", what);
  if (formed_ || last_death_.empty()) {
    last_death_ = text;
    last_cause_ = cause;
  }
  if (!formed_) return;
  console_.Say(text);
  ++deaths_;
  node.resting = true;
  const auto pause = roster_.OnDeath(host_.clock().Now(), index);
  if (!pause) return console_.Say(Named(index) + " has failed too often, and stays down");
  restarts_.add(host_.timer().afterDelay(ToKj(*pause)).then([this, index] { StartNode(index); }));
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
  nodes_[index].killed = true;
  nodes_[index].link->Send({KeeperMessage::kKill});
  console_.Say(absl::StrCat("killing ", Named(index), " (pid ", nodes_[index].pid, ") as planned"));
  return true;
}

std::string RunCluster::LastDeath() const {
  return last_death_.empty() ? "" : "; last of all, " + last_death_;
}

std::string RunCluster::Named(size_t node) const {
  return absl::StrCat("node ", plan_.nodes[node].name, plan_.nodes[node].place);
}

}  // namespace troupe
