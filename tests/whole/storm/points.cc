#include "points.h"

#include <memory>
#include <optional>

#include "absl/strings/match.h"
#include "backups.h"
#include "exported_actors.h"
#include "fed_archive.h"
#include "troupe/storm/sim_testbed.h"

namespace troupe::sim {
namespace {

// Shorter than the pause of `troupe archive`, so that more faults meet a cut.
constexpr absl::Duration kBetweenPoints = absl::Milliseconds(300);
// The void cuts of a storm may have used up the holds' share of three minutes (A6).
constexpr absl::Duration kNextPointLimit = absl::Minutes(4);

class Points final : public Workload {
 public:
  Points(SimTestbed& bed, const WorkloadPlan& plan)
      : Workload("points", bed, Random(plan.seed).Fork("points")),
        plan_(plan),
        cluster_(bed.cluster()),
        client_(bed.AddClient("archiver")),
        restores_(random_.Chance(0.3) || plan.choice == WorkloadChoice::kAll) {}
  ~Points() noexcept override { running_ = nullptr; }

 private:
  kj::Promise<void> Wait(absl::Duration time) {
    return ClientAccess(client_).timer().afterDelay(ToKj(time));
  }

  void Start() override { running_ = LiveMany().AsPromise().eagerlyEvaluate(nullptr); }

  Task<void> LiveMany() {
    auto connecting = client_.Connected(absl::Hours(1));
    co_await connecting;
    const bool on_disk = ClientAccess(client_).map()->IsOnDisk();
    for (FedArchive::Point stored;;) {
      archive_ = std::make_unique<FedArchive>(
          cluster_, client_, on_disk ? FedShards::kDurable : FedShards::kAll,
          [this](const std::string& what) { Report(what); }, stored);
      auto living = Live().AsPromise().exclusiveJoin(UntilKilled());
      co_await living;
      // The newest points may not have reached the archive.
      if (random_.Chance(0.8)) stored = archive_->point();
      auto away = Wait(absl::Seconds(random_.Chance(0.3) ? 3 : 0.1) * random_.Unit());
      co_await away;
    }
  }
  // Half of the kills strike in a cut.
  kj::Promise<void> UntilKilled() {
    return Wait(absl::Seconds(15) * random_.Unit()).then([this] {
      if (random_.Chance(0.5)) return ReadyNow();
      auto cut = kj::newPromiseAndFulfiller<void>();
      archive_->OnNextCut(kj::mv(cut.fulfiller));
      return cut.promise.then([this] { return Wait(absl::Milliseconds(3) * random_.Unit()); });
    });
  }
  Task<void> Live() {
    for (;;) {
      auto waiting = Wait(kBetweenPoints * 2 * random_.Unit());
      co_await waiting;
      auto making = MakeOne();
      auto made = co_await Settled(making);
      if (made.ok() || !IsUnexplained(made.error())) continue;
      const std::string why = Words(made.error());
      if (!absl::StrContains(why, "node hosts")) Report(why);
    }
  }
  Task<void> MakeOne() {
    const bool offers = restores_ && !stopped_ && random_.Chance(0.3);
    TraderBooks before;
    auto reading = offers ? ReadBooks(client_, absl::Milliseconds(200), before) : ReadyNow();
    co_await reading;
    auto making = archive_->TryPoint();
    if (const bool is_made = co_await making; !is_made) co_return;
    ++answered_;
    const FedArchive::Point& point = archive_->point();
    if (!point.head.loss.empty()) Report("a point marks a loss: " + point.head.loss);
    const std::string wrong = offers ? made_.Offer(std::move(before), point.backup()) : "";
    if (!wrong.empty()) Report(wrong);
  }

  // Reminders and the like go on, so the backup is compared for the shards that are in the same
  // position at the points before and after it.
  void Check() override {
    const std::optional<FedArchive::Point> before = AwaitPoints(1);
    if (!before) return;
    ExportedActors backup;
    cluster_.Await(backup.Take(client_, kHoldLimitMax));
    // The first of the two may have begun before the backup.
    const std::optional<FedArchive::Point> after = AwaitPoints(2);
    running_ = nullptr;
    if (!after) return;
    for (const auto& [shard, position] : after->head.shards) {
      const auto earlier = before->head.shards.find(shard);
      if (earlier != before->head.shards.end() && earlier->second == position &&
          FedArchive::EntriesOf(backup.backup(), shard) != *after->shards.at(shard))
        Report(absl::StrCat("shard ", shard, " differs from its backup"));
    }
  }
  std::optional<FedArchive::Point> AwaitPoints(uint64_t count) {
    const uint64_t wanted = answered_ + count;
    if (bed_.RunUntil([&] { return answered_ >= wanted; }, kNextPointLimit))
      return archive_->point();
    Report("no point comes after the storm: " + archive_->why_no_point());
    return std::nullopt;
  }

  Sequel MakeSequel() override { return made_.Restore(name_, plan_, random_); }

  const WorkloadPlan plan_;
  Cluster& cluster_;
  Client& client_;
  const bool restores_;
  BackupsToRestore made_{1};
  std::unique_ptr<FedArchive> archive_;
  kj::Promise<void> running_ = nullptr;
};

}  // namespace

Workload::Maker MakePoints(const WorkloadPlan& plan) {
  return [plan](Testbed& bed) {
    return std::make_unique<Points>(dynamic_cast<SimTestbed&>(bed), plan);
  };
}

}  // namespace troupe::sim
