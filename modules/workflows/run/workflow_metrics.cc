#include "troupe/workflows/run/workflow_metrics.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/workflows/hosted_type.h"
#include "troupe/workflows/workflow.h"

namespace troupe::workflows {
namespace {

constexpr size_t kStuckCountedMax = 1000;                     // Wrong code can make millions stuck.
constexpr absl::Duration kAttemptOverdue = absl::Minutes(1);  // A busy node is less late.

}  // namespace

WorkflowMetrics::WorkflowMetrics(Host& control, const TypeTable& types) : control_(control) {
  for (const auto& [id, type] : types.types()) {
    for (const auto& [key, method] : type.methods) {
      if (!method.HasAnnotation(kWorkflowAnnotation)) continue;
      Counts& counts = counts_[{id, key.first, key.second}];
      counts.type = type.name;
      counts.method = method.name.substr(method.name.rfind('.') + 1);
    }
  }
}

void WorkflowMetrics::CountEnd(const ActorType& type, const Record& record,
                               const Histories& histories, const std::string& id) {
  const auto found = counts_.find({type.id, record.interface_id, record.method_id});
  if (found == counts_.end()) return;  // This program no longer has the workflow's method.
  End end = record.status == Status::COMPLETED ? kCompleted : kCancelled;
  if (record.status == Status::FAILED) {
    const auto value = internal::FindValue(DecodeError(histories.ReadOutcome(id).value));
    const auto is_declared = [&](const MethodError& error) { return error.known->id == value->id; };
    end = value && std::ranges::any_of(type.errors, is_declared) ? kDeclaredError : kFailed;
  }
  ++found->second.ends[end];
  found->second.failed_compensations += record.failed_compensations;
}

void WorkflowMetrics::CountStuck(const ActorType& type, const Record& record) {
  const auto found = counts_.find({type.id, record.interface_id, record.method_id});
  if (found != counts_.end()) ++found->second.got_stuck;
}

void WorkflowMetrics::AddStuck(const std::string& actor, const std::string& id,
                               absl::Time next_attempt) {
  const std::lock_guard lock(mutex_);
  // An old entry makes room, because it may be overdue.
  if (next_attempts_.size() == kStuckCountedMax && !next_attempts_.contains({actor, id}))
    next_attempts_.erase(next_attempts_.begin());
  next_attempts_[{actor, id}] = next_attempt;
  any_ = true;
}

void WorkflowMetrics::RemoveStuck(const std::string& actor, const std::string& id) {
  const std::lock_guard lock(mutex_);
  next_attempts_.erase({actor, id});
  any_ = !next_attempts_.empty();
}

size_t WorkflowMetrics::Count() const {
  const absl::Time oldest = ClusterClock::Of(control_).Now() - kAttemptOverdue;
  std::erase_if(next_attempts_, [oldest](const auto& entry) { return entry.second < oldest; });
  any_ = !next_attempts_.empty();
  return next_attempts_.size();
}

void WorkflowMetrics::AddCounts(StatusOfNode& status) const {
  auto list = status.frame.initLastingWork(static_cast<unsigned>(counts_.size()));
  for (unsigned i = 0; const auto& [key, counts] : counts_) {
    auto out = list[i++];
    out.setMethod(absl::StrCat(counts.type, ".", counts.method).c_str());
    out.setFailed(counts.ends[kFailed]);
    for (const auto& end : counts.ends) out.setEnded(out.getEnded() + end);
    out.setGotStuck(counts.got_stuck);
  }
}

void WorkflowMetrics::AddStatus(StatusOfNode& status) const {
  AddCounts(status);
  const std::lock_guard lock(mutex_);
  const size_t count = Count();
  if (count == 0) return;
  const auto& [actor, id] = next_attempts_.begin()->first;
  std::string notice = status.frame.getNotice().cStr();
  absl::StrAppend(&notice, notice.empty() ? "" : ". ", count == kStuckCountedMax ? "at least " : "",
                  count, count == 1 ? " workflow is stuck: \"" : " workflows are stuck, such as \"",
                  absl::Utf8SafeCEscape(id), "\" of ", actor);
  status.frame.setNotice(notice.c_str());
}

void WorkflowMetrics::AddMetrics(MetricsText& out) const {
  constexpr const char* kNames[kEnds] = {"completed", "declared_error", "failed", "cancelled"};
  out.Begin("troupe_workflows_ended_total", "counter", "Workflows that have ended on this node.");
  for (const auto& [key, counts] : counts_) {
    for (size_t end = 0; end < kEnds; ++end) {
      out.Add({{"type", counts.type}, {"method", counts.method}, {"outcome", kNames[end]}},
              static_cast<double>(counts.ends[end]));
    }
  }
  out.Begin("troupe_workflow_compensations_failed_total", "counter",
            "Compensations that the ended workflows have given up. Each is a dead letter.");
  for (const auto& [key, counts] : counts_) {
    out.Add({{"type", counts.type}, {"method", counts.method}},
            static_cast<double>(counts.failed_compensations));
  }
  const std::lock_guard lock(mutex_);
  out.Add("troupe_workflows_stuck", "gauge", "Workflows that are stuck on this node.",
          static_cast<double>(Count()));
}

}  // namespace troupe::workflows
