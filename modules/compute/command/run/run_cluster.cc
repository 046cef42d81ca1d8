#include "run_cluster.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <numeric>
#include <utility>

#include <sys/wait.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/client_access.h"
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
// A lost cluster starts again without the machines that take longer. They may join later.
constexpr absl::Duration kStragglerLimit = absl::Seconds(3);
// A scheduler that ends a job signals its processes within this time.
constexpr auto kNoticeSpread = 250 * kj::MILLISECONDS;

std::vector<std::string> NamesIn(const RunPlan& plan) {
  std::vector<std::string> names;
  for (const PlannedNode& node : plan.nodes) names.push_back(node.name);
  return names;
}

std::string WithinStartLimit(const RunOptions& options) {
  return " within " + absl::FormatDuration(options.start_limit) + " (--start-limit)";
}

// Returns a text such as "ranks 4-7". The ranks of one node have consecutive numbers.
std::string RanksOn(const std::string& node, const std::vector<std::string>& nodes_of_ranks) {
  const auto first = std::ranges::find(nodes_of_ranks, node) - nodes_of_ranks.begin();
  const auto count = std::ranges::count(nodes_of_ranks, node);
  if (count == 0) return nodes_of_ranks.empty() ? "ranks by its slots" : "no ranks";
  return count == 1 ? absl::StrCat("rank ", first)
                    : absl::StrCat("ranks ", first, "-", first + count - 1);
}

}  // namespace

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
    node.failure = "its machine has another version of the command troupe";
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
  } else if (message.kind == KeeperMessage::kNotice) {
    OnNotice(index);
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

void RunCluster::OnNotice(size_t index) {
  Node& node = nodes_[index];
  if (!node.started || std::exchange(node.has_notice, true)) return;
  if (!formed_) return node.link->Send({KeeperMessage::kKill});
  restarts_->add(host_.timer().afterDelay(kNoticeSpread).then([this, index] {
    if (std::ranges::all_of(nodes_,
                            [](const Node& one) { return one.has_notice || !one.started; }) &&
        std::ranges::any_of(nodes_, &Node::has_notice)) {
      has_notice_ = true;
    }
    if (has_notice_ || !nodes_[index].has_notice) return;
    console_.Say(Named(index) + " has got SIGTERM, and leaves after the team's next saved step");
    nodes_[index].link->Send({KeeperMessage::kLeave});
  }));
}

void RunCluster::OnNodeEnded(size_t index, int status) {
  const Node& node = nodes_[index];
  if ((node.has_notice || node.joined) && formed_ && status == 0) {
    return OnDeath(index, "has left", Cause::kKilled);
  }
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
  node.started = node.wanted = node.joined = node.killed = node.has_notice = false;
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
  roster_.OnMap(ClientAccess(*client_).map());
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

// ---- How a RunCluster is formed: at first, and again after it was lost.

Task<TeamOptions> RunCluster::Start() {
  // If one of the first nodes dies while they create the cluster, the others may wait for it for
  // ever (docs/protocol.md P2.11). The cluster has no state yet, so the launcher then ends all
  // nodes and tries again.
  for (int starts = 1;; ++starts) {
    auto forming = FormCluster();
    auto formed = co_await Settled(forming);
    if (last_death_.empty()) {
      if (formed.ok()) break;
      co_await Fail(kj::mv(formed.error()));
    }
    if (last_cause_ == Cause::kOwnFault) co_await Fail(last_death_);
    if (starts == kRunStartsMax) {
      co_await Fail(absl::StrCat("nodes were killed in each of ", starts,
                                 " starts (has a machine too little memory?)", LastDeath()));
    }
    console_.Say(last_death_ + "; all nodes start again");
  }
  if (ComputeNodes(*ClientAccess(*client_).map()).empty()) {
    co_await Fail(absl::StrCat(
        options_.program, " is a node, but runs no teams: its roles must include the default one"));
  }
  formed_ = true;
  deaths_ = 0;
  ReportNodes();
  ++clusters_;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (!nodes_[i].started) StartNode(i);
  }
  co_return team_;
}

void RunCluster::ReportNodes() const {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (roster_.IsAway(i)) {
      console_.Say(Named(i) + " does not answer, and may join later");
    } else if (clusters_ > 0) {
      console_.Say(absl::StrCat(Named(i), " starts again: pid ", nodes_[i].pid));
    } else if (!options_.quiet) {
      console_.Say(absl::StrCat(Named(i), ": pid ", nodes_[i].pid, ", address ", nodes_[i].address,
                                ", ", RanksOn(plan_.nodes[i].name, team_.nodes)));
    }
  }
}

Task<void> RunCluster::FormCluster() {
  auto ending = EndNodes();
  co_await ending;
  auto gathering = clusters_ == 0 ? GatherFirstKeepers() : GatherSomeKeepers();
  co_await gathering;
  const std::vector<size_t> founders = Founders();
  for (const size_t founder : founders) StartNode(founder);
  const absl::Time limit = host_.clock().Now() + options_.start_limit;
  for (const size_t founder : founders) {
    auto listening = AwaitListening(founder, limit);
    co_await listening;
  }
  client_.emplace(host_, ClientOptions{FounderAddresses(), cluster_name_, "troupe run"});
  ClientAccess(*client_).OnMapChange([this](const ClusterState&) { OnMap(); });
  const std::string complaint =
      "listens, but has not joined the cluster (can the machines reach each other by TCP and "
      "UDP?)";
  const auto has_joined = [this](size_t i) {
    return !nodes_[i].started || (roster_.IsMember(i) && !nodes_[i].pid.empty());
  };
  auto founded = AwaitAll(has_joined, complaint);
  co_await founded;
  for (size_t i = founders.back() + 1; i < nodes_.size(); ++i) {
    if (!roster_.IsAway(i)) StartNode(i);
  }
  auto joined = AwaitAll(has_joined, complaint);
  co_await joined;
  auto whole = AwaitAll([this](size_t) { return roster_.IsWhole(); },
                        "is a member, but the cluster has not made all its replicas");
  co_await whole;
}

// Kills the nodes, and forgets their cluster. The keepers go on, and keep the ports reserved.
Task<void> RunCluster::EndNodes() {
  StopRestarts();
  for (const Node& node : nodes_) {
    if (node.started) node.link->Send({KeeperMessage::kKill});
  }
  auto ended = AwaitAtMost(clusters_ == 0 ? options_.start_limit : kStragglerLimit,
                           [this] { return std::ranges::none_of(nodes_, &Node::started); });
  co_await ended;
  roster_ = Roster(NamesIn(plan_));
  last_death_.clear();
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (nodes_[i].link == nullptr) StartKeeper(i);
  }
}

Task<void> RunCluster::GatherFirstKeepers() {
  auto ready = AwaitAtMost(options_.start_limit,
                           [this] { return std::ranges::none_of(nodes_, &Node::awaited); });
  co_await ready;
  std::vector<int> cores;
  for (const Node& node : nodes_) cores.push_back(node.cores);
  auto team = PlanTeam(options_, plan_, cores);
  if (!team.ok()) co_await Fail(std::string(team.status().message()));
  team_ = *std::move(team);
  if (last_death_.empty() || last_cause_ == Cause::kOwnFault) DoWithoutMissingNodes();
  if (!last_death_.empty()) co_await Fail(last_death_);
}

// Clears `last_death_` if the machines that answer have slots for all ranks. The number of ranks
// never shrinks, because results depend on it.
void RunCluster::DoWithoutMissingNodes() {
  std::vector<int> slots(plan_.machines.size());
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (const size_t machine = plan_.machine_of_node[i]; nodes_[i].idle()) {
      slots[machine] = team_.slots[machine].count;
    } else {
      OnDeath(i, "got no answer from its machine" + WithinStartLimit(options_));
      roster_.SetAway(i);
    }
  }
  if (last_death_.empty() || std::reduce(slots.begin(), slots.end()) < team_.ranks) return;
  console_.Say(std::exchange(last_death_, "") + "; the other nodes have slots for all ranks");
  team_.nodes.clear();  // The team places its ranks by the slots.
}

Task<void> RunCluster::GatherSomeKeepers() {
  auto first = AwaitAtMost(options_.start_limit,
                           [this] { return std::ranges::any_of(nodes_, &Node::idle); });
  co_await first;
  auto others =
      AwaitAtMost(kStragglerLimit, [this] { return std::ranges::none_of(nodes_, &Node::awaited); });
  co_await others;
  const std::string failure = "no machine answers any more" + LastDeath();
  last_death_.clear();
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (!nodes_[i].idle()) roster_.SetAway(i);
  }
  if (Founders().empty()) co_await Fail(failure);
  // Nodes of the lost cluster may still run somewhere, and must not meet the new ones.
  cluster_name_ = absl::StrCat("troupe-", clusters_ + 1);
}

Task<void> RunCluster::AwaitAtMost(absl::Duration time, std::function<bool()> done) {
  const absl::Time limit = host_.clock().Now() + time;
  while (!done() && host_.clock().Now() < limit) co_await host_.timer().afterDelay(kStartLookPause);
}

// Waits until `done` is true for all nodes that are not away. `complaint` says what is wrong with a
// slow node.
Task<void> RunCluster::AwaitAll(std::function<bool(size_t)> done, std::string complaint) {
  const absl::Time limit = host_.clock().Now() + options_.start_limit;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    while (last_death_.empty() && !roster_.IsAway(i) && !done(i)) {
      if (host_.clock().Now() > limit) {
        co_await Fail(absl::StrCat(Named(i), " ", complaint, WithinStartLimit(options_)));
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
      std::string text = absl::StrCat(Named(node), " does not listen at ", nodes_[node].address,
                                      WithinStartLimit(options_));
      if (!plan_.on_loopback) text += "; a firewall may block the port";
      if (options_.role == ProgramRole::kNode)
        absl::StrAppend(&text, "; is ", options_.program, " a troupe::Program?");
      co_await Fail(text);
    }
    co_await host_.timer().afterDelay(kStartLookPause);
  }
  co_await Fail(last_death_);
}

std::vector<size_t> RunCluster::Founders() const {
  std::vector<size_t> founders;
  for (size_t i = 0; i < nodes_.size() && founders.size() < kRunFoundersMax; ++i) {
    if (!roster_.IsAway(i)) founders.push_back(i);
  }
  return founders;
}

std::vector<std::string> RunCluster::FounderAddresses() const {
  std::vector<std::string> addresses;
  for (const size_t founder : Founders()) addresses.push_back(nodes_[founder].address);
  return addresses;
}

}  // namespace troupe
