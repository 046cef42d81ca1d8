// What the modules add to each storm (side_workload.h).
#include <algorithm>

#include "diary.h"
#include "traders.h"
#include "troupe/ops/status/status_report.h"

namespace troupe::sim {

std::vector<SideWorkload::Maker> HostWorkloadsOfModules(uint64_t seed, WallClocks clocks,
                                                        Registry& registry) {
  const auto mix = std::make_shared<const TradeMix>(Random(seed).Fork("traders"));
  Traders::Register(registry, *mix);
  std::vector<SideWorkload::Maker> out;
  out.push_back([seed, mix](Cluster& cluster, SideWorkload::Problem problem) {
    return std::make_unique<Traders>(cluster, Random(seed).Fork("merchants"), mix, problem);
  });
  Random random = Random(seed).Fork("diaries");
  if (!random.Chance(0.5)) return out;
  const auto habits = std::make_shared<DiaryHabits>(random);
  habits->clocks_jump = clocks == WallClocks::kJumping;
  Diaries::Register(registry, habits);
  out.push_back([seed, habits](Cluster& cluster, SideWorkload::Problem problem) {
    return std::make_unique<Diaries>(cluster, Random(seed).Fork("diarists"), habits, problem);
  });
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
