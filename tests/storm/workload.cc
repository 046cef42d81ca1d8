#include "troupe/storm/workload.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe::sim {

void Workload::Repeat(const std::string& client, absl::Duration pause, std::function<void()> step) {
  if (stopped_) return;
  auto paused = ClientAccess(bed_.client(client))
                    .timer()
                    .afterDelay(ToKj(pause * (0.2 + 1.6 * random_.Unit())));
  tasks_.add(paused.then([this, client, pause, step = std::move(step)] {
    if (stopped_) return;
    step();
    Repeat(client, pause, step);
  }));
}

bool Workload::AwaitIdle() {
  if (bed_.RunUntil([this] { return idle(); }, kIdleLimit)) return true;
  bed_.problem("healing", DescribeOpen());
  return false;
}

std::string Workload::DescribeOpen() { return absl::StrCat(name_, ": ", open_, " calls are open"); }

size_t Workload::JudgeHistory(const LinearizabilityLimits& limits) {
  size_t undecided = 0;
  for (const auto& [key, operations] : history_.ByObject()) {
    const auto model = ModelOf(key);
    if (!model) continue;
    const Judgement judged = Judge(*model, operations, limits);
    undecided += judged.verdict == Verdict::kGaveUp;
    if (judged.verdict != Verdict::kViolation) continue;
    bed_.problem("linearizability",
                 absl::StrCat(key, " is not linearizable: ", judged.explanation));
  }
  return undecided;
}

bool Workload::IsUnexplained(const kj::Exception& error) {
  using Type = kj::Exception::Type;
  return (error.getType() == Type::FAILED || error.getType() == Type::UNIMPLEMENTED) &&
         !absl::StrContains(Words(error), "StateLost");
}

void Workload::taskFailed(kj::Exception&& exception) {
  Report(absl::StrCat("its client failed: ", Words(exception)));
}

[[gnu::weak]] std::vector<Workload::Maker> HostWorkloadsOfModules(const WorkloadPlan&, Registry&) {
  return {};
}

}  // namespace troupe::sim
