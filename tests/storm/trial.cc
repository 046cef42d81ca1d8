// Trial: a simulated run of a small cluster with extreme settings. See RunTrial() in run.h.
#include <algorithm>

#include "troupe/storm/prefixes.h"
#include "troupe/storm/sim_run.h"

namespace troupe::sim {
namespace {

constexpr int kRoundsMax = 4;
// When the faults have ended, every shard must have all its replicas again within this time.
constexpr absl::Duration kHealingLimit = absl::Seconds(90);

ClusterOptions Draw(Random& random) {
  ClusterOptions out;
  const char* const names[] = {"a", "b", "c", "d", "e"};
  const size_t nodes = random.Chance(0.65) ? 3 : 4 + random.Below(2);
  out.nodes.assign(names, names + nodes);
  out.workers = 1 + random.Below(2);
  out.config.shards = static_cast<uint32_t>(1 + random.Below(4));
  if (random.Chance(0.3)) out.config.replicas = 2;
  if (random.Chance(0.5)) out.config.min_isr_setting = 1;
  for (const auto& name : out.nodes) {
    if (random.Chance(0.25)) out.diskless.insert(name);
  }
  auto& link = out.world.link;
  if (random.Chance(0.3)) link.latency_max = absl::Milliseconds(30);
  if (random.Chance(0.3)) {
    link.loss = 0.05 * random.Unit();
    link.duplicate = 0.05;
    link.reorder = 0.05;
  }
  // Often makes read leases long. This tests the case in which an old primary still holds valid
  // leases after the cluster has declared it dead and elected a new primary.
  if (random.Chance(0.6)) out.node.replica.lease = absl::Seconds(2 + random.Below(7));
  if (random.Chance(0.3)) out.node.replica.resend_after *= 0.2 + 2 * random.Unit();
  if (random.Chance(0.3)) out.node.membership.times.silence *= 0.5 + 3 * random.Unit();
  return out;
}

class Trial final : public SimRun {
 public:
  explicit Trial(const RunOptions& options)
      : SimRun(options, "trial"), prefix_(Choose(options.seed)) {}

 private:
  void Play() override {
    if (prefix_ != nullptr) result_.prefix = prefix_->name;
    const auto makers = HostWorkloadsOfModules({options_.seed, options_.workloads}, registry_);
    StartCluster(Draw(random_));
    LedgerOptions ledger_options;
    ledger_options.ledgers = static_cast<int>(2 + random_.Below(3));
    // A ledger is a test actor with a limited length. When a ledger is full, a new actor replaces
    // it. So with small ledgers, new actors are created all the time.
    if (random_.Chance(0.4)) ledger_options.entries_max = 5 + random_.Below(20);
    StartCheckers(ledger_options);
    for (const auto& make : makers) Add(make(*bed_));
    cluster_->OnStep([this] { invariants_->Step(); }, kCheckEvery);
    stage_ = std::unique_ptr<Stage>(new Stage{*cluster_, *ledgers_, random_.Fork("stage"),
                                              ledger_options.clients, ledger_options.reader,
                                              [this] { return over(); }});
    for (const auto& name : cluster_->names()) {
      if (random_.Chance(0.3)) {
        cluster_->world().SetClockRate(name, 0.96 + 0.08 * random_.Unit());
      }
      auto& write_max = cluster_->world().disk(name).write_max;
      if (random_.Chance(0.3)) slow_disks_[name] = std::exchange(write_max, absl::Milliseconds(60));
    }
    Drive({.steps_max = 300'000, .states_max = 100'000});
  }

  // Returns true if the trial can end, because a problem was found, or because the faults destroyed
  // all replicas of a shard.
  bool over() const override { return SimRun::over() || invariants_->lost(); }

  bool Found() override {
    PlayPrefix(Prefix::Begins::kFounding);
    return !over() && Heals() && !over();
  }

  void Strike() override {
    stage_->Run(absl::Milliseconds(400));
    PlayPrefix(Prefix::Begins::kWhole);
    const int rounds = static_cast<int>(1 + random_.Below(kRoundsMax));
    for (int i = 0; i < rounds && !over(); ++i) Round();
  }

  bool Heal() override {
    if (over()) return false;
    stage_->HealAll();
    return Heals();
  }

  // Shards do without a disk that is much slower than the others (P3.25), so an operator replaces
  // each one as soon as the log names it.
  bool Heals() {
    auto& world = cluster_->world();
    absl::Time look_at = world.Now();
    return invariants_->Healed(kHealingLimit, [&] {
      if (world.Now() < look_at) return;
      look_at = world.Now() + absl::Seconds(1);
      for (const auto& [name, usual] : slow_disks_) {
        if (world.log().Contains(name + " is much slower than the other nodes: its disk takes"))
          world.disk(name).write_max = usual;
      }
    });
  }

  void PlayPrefix(Prefix::Begins when) {
    if (prefix_ != nullptr && prefix_->begins == when && !over()) prefix_->play(*stage_);
  }

  const Prefix* Choose(uint64_t seed) const {
    const auto& prefixes = AllPrefixes();
    if (options_.prefix.empty()) {
      return seed % 2 == 0 ? &prefixes[(seed / 2) % prefixes.size()] : nullptr;
    }
    const auto it = std::find_if(prefixes.begin(), prefixes.end(), [this](const Prefix& prefix) {
      return prefix.name == options_.prefix;
    });
    return it == prefixes.end() ? nullptr : &*it;
  }

  // Causes one to three faults and ends them. Sometimes then waits until every shard has all its
  // replicas again.
  void Round() {
    stage_->Run(absl::Milliseconds(500));
    const uint64_t strikes = 1 + random_.Below(3);
    for (uint64_t i = 0; i < strikes && !over(); ++i) {
      stage_->Strike();
      stage_->Run(random_.Chance(0.3) ? absl::Milliseconds(60) : absl::Milliseconds(1500));
    }
    if (random_.Chance(0.6)) stage_->Run(absl::Seconds(3));
    stage_->HealAll();
    if (random_.Chance(0.4)) {
      stage_->Until([this] { return cluster_->stable(); }, absl::Seconds(30));
    }
  }

  const Prefix* const prefix_;
  std::unique_ptr<Stage> stage_;
  std::map<std::string, absl::Duration> slow_disks_;  // With their usual write_max.
};

}  // namespace

RunResult RunTrial(const RunOptions& options) {
  return SimRun::Run(std::make_unique<Trial>(options));
}

}  // namespace troupe::sim
