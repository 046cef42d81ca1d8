// What the modules add to each storm (workload.h, liveness.h).
#include <algorithm>

#include "archives.h"
#include "backups.h"
#include "diary.h"
#include "points.h"
#include "shops.h"
#include "traders.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/storm/liveness.h"

namespace troupe::sim {

std::vector<Workload::Maker> HostWorkloadsOfModules(const WorkloadPlan& plan, Registry& registry) {
  std::vector<Workload::Maker> out = {HostTraders(plan, registry)};
  if (plan.one_process &&
      (Random(plan.seed).Fork("operator").Chance(0.3) || plan.choice == WorkloadChoice::kAll))
    out.push_back(MakeBackups(plan));
  if (Random(plan.seed).Fork("archivist").Chance(0.4) || plan.choice == WorkloadChoice::kAll)
    out.push_back(HostArchives(plan, registry));
  if (plan.one_process &&
      (Random(plan.seed).Fork("shopper").Chance(0.5) || plan.choice == WorkloadChoice::kAll))
    out.push_back(HostShops(plan, registry));
  Random random = Random(plan.seed).Fork("diaries");
  const bool chosen = random.Chance(0.5) || plan.choice == WorkloadChoice::kAll;
  if (chosen && plan.one_process) {
    const auto habits = std::make_shared<DiaryHabits>(random);
    habits->clocks_jump = plan.clocks_jump;
    Diaries::Register(registry, habits);
    out.push_back([seed = plan.seed, habits](Testbed& bed) {
      return std::make_unique<Diaries>(bed, Random(seed).Fork("diarists"), habits);
    });
  }
  // It is checked last, when the others have stopped.
  if (plan.one_process &&
      (Random(plan.seed).Fork("archiver").Chance(0.3) || plan.choice == WorkloadChoice::kAll))
    out.push_back(MakePoints(plan));
  return out;
}

kj::Promise<std::string> StatusIfAllIsWell(Client& client, absl::Duration limit) {
  return AskForStatus(client, limit).then([](auto&& report) {
    const auto has_notice = [](const NodeRow& row) { return !row.answer.notice.empty(); };
    const bool well = report.healthy() && std::ranges::none_of(report.nodes, has_notice);
    return well ? ToTable(report, Paint::kPlain) : "";
  });
}

}  // namespace troupe::sim
