#include "troupe/storm/run.h"

#include <algorithm>
#include <memory>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kj/debug.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/storm/cells.h"
#include "troupe/storm/crowd.h"
#include "troupe/storm/liveness.h"
#include "troupe/storm/races.h"
#include "troupe/storm/sim_run.h"

namespace troupe::sim {
namespace {

constexpr size_t kProblemsMax = 10;
constexpr absl::Duration kFoundLimit = absl::Seconds(60);
constexpr absl::Duration kStableLimit = absl::Seconds(120);
// Clients continue to call for this long after all faults have ended.
constexpr absl::Duration kCalm = absl::Seconds(1);
constexpr double kCrowds = 0.03;    // Share of seeds that also run a Crowd (crowd.h).
constexpr double kLongRuns = 0.02;  // Share of seeds with two virtual minutes of faults.
constexpr CrowdOptions kCrowd{.clients = 4, .callers = 20, .pause = absl::Milliseconds(60)};
// Number of log lines in the report if the cluster does not recover.
constexpr size_t kLogLines = 25;

// How long the nodes distrust wall clocks that have jumped. With the default of 30 s, the checks at
// the end of a run would have to wait that long.
constexpr absl::Duration kWallPatience = absl::Seconds(2);

ClusterOptions DrawCluster(const RunOptions& options, Random& random) {
  ClusterOptions cluster;
  size_t nodes = random.Chance(0.6) ? 3 : 4 + random.Below(6);
  if (options.nodes != 0) nodes = options.nodes;
  cluster.nodes.clear();
  for (size_t i = 0; i < nodes; ++i)
    cluster.nodes.push_back(std::string(1, static_cast<char>('a' + i)));
  cluster.workers = 1 + random.Below(2);
  if (Random uneven = Random(options.seed).Fork("workers"); uneven.Chance(0.25))
    cluster.workers_of = [uneven](const std::string&) mutable { return 1 + uneven.Below(3); };
  cluster.config.shards = 4 + static_cast<uint32_t>(random.Below(9));
  if (random.Chance(0.3)) {
    for (const auto& name : cluster.nodes) {
      if (random.Chance(0.5)) cluster.diskless.insert(name);
    }
  }
  if (random.Chance(0.3)) {
    for (const auto& name : cluster.nodes) cluster.zones[name] = absl::StrCat("z", random.Below(3));
  }
  if (random.Chance(0.2)) {
    cluster.world.link.latency_min = absl::Milliseconds(5);
    cluster.world.link.latency_max = absl::Milliseconds(20);
  }
  if (Random(options.seed).Fork("together").Chance(0.5)) {
    cluster.world.together = absl::Microseconds(100);
  }
  cluster.node.membership.clock_patience = kWallPatience;
  // Lets the cluster forget nodes within the time of a fault (P2.14).
  if (Random(options.seed).Fork("forget").Chance(0.5)) {
    cluster.node.membership.forget_after = absl::Seconds(1);
  }
  // Chooses how long a primary keeps renewing its read leases after a read (P4.6). With a short
  // time, the run tests that renewal stops and starts again. With InfiniteDuration(), the primary
  // never stops renewing, so every failover has to wait for leases to expire.
  const absl::Duration after_read[] = {absl::Milliseconds(50), absl::Milliseconds(600),
                                       ReplicaOptions().leases_after_read,
                                       absl::InfiniteDuration()};
  cluster.node.replica.leases_after_read = after_read[Random(options.seed).Fork("leases").Below(4)];
  // With a short time, late letters meet shards that have forgotten their numbers (C6).
  if (Random(options.seed).Fork("floors").Chance(0.5))
    cluster.node.replica.floors_every = absl::Milliseconds(50);
  return cluster;
}

class StormRun final : public SimRun {
 public:
  explicit StormRun(const RunOptions& options) : SimRun(options, "run") {
    auto drawn_nemeses = random_.Fork("nemeses");
    nemeses_ = options.choice == RunOptions::Choice::kBySeed ? DrawNemeses(drawn_nemeses)
                                                             : options.nemeses;
    const bool beyond = random_.Chance(0.15);
    result_.budget = options.budget == BudgetChoice::kBySeed
                         ? (beyond ? FaultBudget::kBeyond : FaultBudget::kWithin)
                         : (options.budget == BudgetChoice::kBeyond ? FaultBudget::kBeyond
                                                                    : FaultBudget::kWithin);
    for (const auto* nemesis : nemeses_) result_.nemeses.emplace_back(nemesis->name);
  }

 private:
  void Play() override {
    // Only the Cells can check actors that have lost their state.
    const bool within = result_.budget == FaultBudget::kWithin;
    const auto makers = within ? HostFurtherWorkloads() : std::vector<Workload::Maker>();
    Cells::Register(registry_, planted_);
    StartCluster(DrawCluster(options_, random_));
    started_at_ = cluster_->world().machine(cluster_->names().front()).control().clock().WallNow();
    StartCheckers(within ? std::optional(LedgerOptions::Light()) : std::nullopt);
    for (const auto& make : makers) further_.push_back(make(*bed_));
    cluster_->OnStep([this] { Step(); });
    Drive();
    if (cells_ != nullptr) result_.unknown = cells_->unknown();
    if (cluster_->world().log().Contains("task failed")) {
      Note("exception", "a node's task failed: see its log");
    }
  }

  std::vector<Workload::Maker> HostFurtherWorkloads() {
    const Random random(options_.seed);
    const bool jump = std::ranges::count(nemeses_, kClocksJump, &Nemesis::name) > 0;
    const bool all = options_.workloads == WorkloadChoice::kAll;
    auto makers = HostWorkloadsOfModules({options_.seed, options_.workloads, jump}, registry_);
    if (all || random.Fork("crowd").Chance(kCrowds)) {
      Crowd::Register(registry_, kCrowd);
      makers.push_back([random](Testbed& bed) {
        return std::make_unique<Crowd>(bed, random.Fork("players"), kCrowd);
      });
    }
    if (all) {
      Races::Register(registry_);
      makers.push_back(
          [random](Testbed& bed) { return std::make_unique<Races>(bed, random.Fork("races")); });
    }
    return makers;
  }

  bool Found() override {
    if (!cluster_->AwaitStable(kFoundLimit))
      return Stuck("the nodes found no cluster", kFoundLimit);
    auto cells = std::make_unique<Cells>(*bed_, random_.Fork("workload"));
    liveness_ = Add(std::make_unique<Liveness>(*bed_));
    cells_ = Add(std::move(cells));
    for (auto& workload : further_) Add(std::move(workload));
    return true;
  }

  void Strike() override {
    Arena arena(*cluster_, random_.Fork("arena"), result_.budget);
    arena.planted = planted_;
    Storm storm(arena, nemeses_);
    auto drawn = absl::Seconds(5 + random_.Below(20));
    if (Random(options_.seed).Fork("length").Chance(kLongRuns)) drawn = absl::Minutes(2);
    storm.Rage(options_.duration == absl::ZeroDuration() ? drawn : options_.duration);
    storm.Heal();
    result_.said = storm.said();
  }

  bool Heal() override {
    if (!cluster_->AwaitStable(kStableLimit)) {
      return Stuck("the cluster does not serve again\n" + cells_->DescribeOpen(), kStableLimit);
    }
    if (ledgers_ != nullptr) ledgers_->Stop();
    if (!Calm()) return false;
    const auto lost = LostShards();
    return lost.empty() || Recover(lost);
  }

  // Lets clients call for a while, and then waits until no call is open.
  bool Calm() {
    cluster_->Run(kCalm);
    liveness_->Stop();
    cells_->Stop();
    const auto idle = [this] { return cells_->idle() && liveness_->idle(); };
    return cluster_->RunUntil(idle, Workload::kIdleLimit) ||
           Stuck(cells_->DescribeOpen(), Workload::kIdleLimit);
  }

  // Runs after every simulated event.
  void Step() {
    if (options_.watch && !watch_) {
      watch_ = options_.watch(*cluster_, [this](std::string text) { Note("watcher", text); });
    }
    if (watch_) watch_();
    if (liveness_ != nullptr) liveness_->Step();
    const absl::Time now = bed_->Now();
    if (now < next_check_) return;
    next_check_ = now + kCheckEvery;
    invariants_->Step();
    NoteLost();
    CheckClusterTime();
  }

  // Only a minority of the clocks is ever off by more than minutes, so no node may follow them.
  void CheckClusterTime() {
    if (time_was_wrong_) return;
    for (const std::string& name : cluster_->names()) {
      if (!cluster_->has(name)) continue;
      const ClusterClock& clock = ClusterClock::Of(cluster_->world().machine(name).control());
      if (!clock.setting().offset) continue;  // The node has no time yet, and runs no actors.
      const absl::Duration ahead = clock.Now() - started_at_;
      if (absl::AbsDuration(ahead) < absl::Hours(24)) continue;
      time_was_wrong_ = true;
      Note("cluster time", absl::StrCat(name, " has a time that is ", absl::FormatDuration(ahead),
                                        " off\n", cluster_->Describe()));
    }
  }

  // For the report: notes when a shard first lost its last replica, and the map at that time.
  void NoteLost() {
    auto map = cluster_->NewestMap();
    if (!map || map == seen_) return;
    for (ShardId shard = 0; shard < map->shards.size() && first_loss_.empty(); ++shard) {
      if (map->shards[shard].state != ShardState::kLost) continue;
      first_loss_ = absl::StrCat("shard ", shard, " is lost at ",
                                 absl::FormatDuration(cluster_->world().Now() - absl::UnixEpoch()),
                                 " with ", cluster_->Describe());
      if (seen_) {
        absl::StrAppend(&first_loss_, "\n  before, at version ", seen_->version, ": isr {",
                        absl::StrJoin(seen_->shards[shard].isr, ","), "} elr {",
                        absl::StrJoin(seen_->shards[shard].elr, ","), "} state ",
                        static_cast<int>(seen_->shards[shard].state));
      }
    }
    seen_ = map;
  }

  std::set<ShardId> LostShards() {
    std::set<ShardId> lost;
    auto map = cluster_->NewestMap();
    for (ShardId shard = 0; shard < map->shards.size(); ++shard) {
      if (map->shards[shard].state == ShardState::kLost) lost.insert(shard);
    }
    return lost;
  }

  // Starts lost shards again with empty state, as an operator does when all replicas are gone.
  bool Recover(const std::set<ShardId>& lost) {
    result_.lost_shards = lost.size();
    if (result_.budget == FaultBudget::kWithin) {
      Note("lost replicas",
           absl::StrCat(lost.size(), " shards are lost, within the fault budget; ", first_loss_));
    }
    auto& node = cluster_->node(cluster_->names().front());
    for (ShardId shard : lost) {
      troupe::Recover command{shard, cluster_->NewestMap()->shards[shard].lineage};
      auto submitted = node.membership().Submit(command).then([] { return 0; });
      cluster_->Await(kj::mv(submitted));
    }
    if (!cluster_->AwaitStable(kStableLimit)) {
      return Stuck("the cluster does not serve after Recover", kStableLimit);
    }
    cells_->Forget(lost);
    cells_->Start();
    return Calm();
  }

  // Reports that the cluster does not get on, and returns false.
  bool Stuck(const std::string& what, absl::Duration limit) {
    std::string text = absl::StrCat("the run is stuck after ", absl::FormatDuration(limit), ": ",
                                    what, "\n", cluster_->Describe());
    const auto& lines = cluster_->world().log().lines();
    for (size_t i = lines.size() - std::min(lines.size(), kLogLines); i < lines.size(); ++i) {
      absl::StrAppend(&text, "\n  ", lines[i]);
    }
    Note("healing", std::move(text));
    return false;
  }

  std::vector<const Nemesis*> nemeses_;
  const std::shared_ptr<PlantedBug> planted_ = std::make_shared<PlantedBug>();
  // Their clients connect while the nodes still look for each other. They are checked last.
  std::vector<std::unique_ptr<Workload>> further_;
  Cells* cells_ = nullptr;
  Liveness* liveness_ = nullptr;
  std::function<void()> watch_;
  absl::Time next_check_;
  absl::Time started_at_;  // By a wall clock that was still right.
  bool time_was_wrong_ = false;
  SharedMap seen_;
  std::string first_loss_;
};

bool IsTrial(const RunOptions& options) {
  if (!options.prefix.empty()) return options.prefix != "none";
  return options.seed % 2 == 0 && options.choice == RunOptions::Choice::kBySeed &&
         options.budget == BudgetChoice::kBySeed && options.nodes == 0 &&
         options.duration == absl::ZeroDuration() && !options.adjust && !options.watch;
}

}  // namespace

RunResult RunSeed(const RunOptions& options) {
  return IsTrial(options) ? RunTrial(options) : SimRun::Run(std::make_unique<StormRun>(options));
}

// ---- SimRun

SimRun::~SimRun() {
  ledgers_ = nullptr;
  workloads_.clear();
}

RunResult SimRun::Run(std::unique_ptr<SimRun> run) {
  run->PlayAndCount();
  std::vector<Workload::Sequel> sequels;
  for (const auto& workload : run->workloads_) sequels.push_back(workload->MakeSequel());
  RunResult result = run->result_;
  run = nullptr;
  const Problem note = [&result](const std::string& checker, const std::string& what) {
    result.checker = checker;
    result.problems.push_back(absl::StrCat(checker, ": ", what));
  };
  try {
    for (const auto& sequel : sequels) {
      if (sequel && result.problems.empty()) sequel(note);
    }
  } catch (const kj::Exception& e) {
    note("exception", kj::str(e).cStr());
  }
  return result;
}

void SimRun::PlayAndCount() {
  result_.seed = options_.seed;
  try {
    Play();
  } catch (const kj::Exception& e) {
    Note("exception", absl::StrCat("thrown: ", kj::str(e).cStr()));
  }
  if (cluster_ == nullptr) return;
  cluster_->OnStep([] {});
  for (const auto& workload : workloads_) result_.answered += workload->answered();
  result_.virtual_time = bed_->Now() - absl::UnixEpoch();
  result_.trace_hash = cluster_->world().trace_hash();
}

void SimRun::StartCluster(ClusterOptions cluster) {
  Ledgers::Register(registry_, [this](const auto&... seen) {
    if (ledgers_ != nullptr) ledgers_->OnWitness(seen...);
  });
  if (options_.state == StateChoice::kOnDisk) {
    registry_ = registry_.OnDisk();
    cluster.diskless.clear();
  }
  cluster.seed = options_.seed;
  // In most seeds, the state of durable shards does not fit into memory.
  const size_t resident[] = {0, 0, 600, 4096, ReplicaOptions().resident_bytes};
  cluster.node.replica.resident_bytes = resident[Random(options_.seed).Fork("resident").Below(5)];
  // So that faults meet checkpoints, scrubs, and both ends of a node's grace.
  Random of_disks = Random(options_.seed).Fork("disks");
  cluster.node.disk = {.log_bytes = uint64_t{1024} << of_disks.Below(12),
                       .scrub_rest = absl::Seconds(5)};
  cluster.rebuild_after = absl::Milliseconds(500 << of_disks.Below(7));
  DrawPace(options_.seed, options_.work, cluster.world);
  if (options_.adjust) options_.adjust(cluster);
  result_.nodes = cluster.nodes.size();
  cluster_ = std::make_unique<Cluster>(std::move(cluster), registry_);
  bed_ = std::make_unique<SimTestbed>(*cluster_, std::bind_front(&SimRun::Hear, this));
}

void SimRun::StartCheckers(const std::optional<LedgerOptions>& ledgers) {
  if (ledgers) ledgers_ = Add(std::make_unique<Ledgers>(*bed_, random_.Fork("ledgers"), *ledgers));
  invariants_ = std::make_unique<Invariants>(*cluster_, ledgers_, bed_->problem);
}

// Notes only the first problem of each checker, because later problems follow from the first.
void SimRun::Hear(const std::string& checker, const std::string& what) {
  if (!heard_.insert(checker).second) return;
  const std::string time = absl::FormatDuration(bed_->Now() - absl::UnixEpoch());
  Note(checker, absl::StrCat(checker, ", at ", time, ": ", what));
}

void SimRun::Note(const std::string& checker, std::string text) {
  if (result_.checker.empty()) result_.checker = checker;
  if (result_.problems.size() < kProblemsMax) result_.problems.push_back(std::move(text));
}

}  // namespace troupe::sim
