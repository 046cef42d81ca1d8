#include "troupe/workflows/run/stuck_workflows.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/workflows/workflow.h"

namespace troupe::workflows {
namespace {

constexpr size_t kStuckCountedMax = 1000;                     // Wrong code can make millions stuck.
constexpr absl::Duration kAttemptOverdue = absl::Minutes(1);  // A busy node is less late.

}  // namespace

void StuckWorkflows::Add(const std::string& actor, const std::string& id, absl::Time next_attempt) {
  const std::lock_guard lock(mutex_);
  // An old entry makes room, because it may be overdue.
  if (next_attempts_.size() == kStuckCountedMax && !next_attempts_.contains({actor, id}))
    next_attempts_.erase(next_attempts_.begin());
  next_attempts_[{actor, id}] = next_attempt;
  any_ = true;
}

void StuckWorkflows::Remove(const std::string& actor, const std::string& id) {
  const std::lock_guard lock(mutex_);
  next_attempts_.erase({actor, id});
  any_ = !next_attempts_.empty();
}

size_t StuckWorkflows::Count() const {
  const absl::Time oldest = ClusterClock::Of(control_).Now() - kAttemptOverdue;
  std::erase_if(next_attempts_, [oldest](const auto& entry) { return entry.second < oldest; });
  any_ = !next_attempts_.empty();
  return next_attempts_.size();
}

void StuckWorkflows::AddStatus(StatusOfNode& status) const {
  const std::lock_guard lock(mutex_);
  const size_t count = Count();
  if (count == 0) return;
  const auto& [actor, id] = next_attempts_.begin()->first;
  std::string notice = status.frame.getNotice().cStr();
  absl::StrAppend(&notice, notice.empty() ? "" : ". ", count == kStuckCountedMax ? "at least " : "",
                  count, count == 1 ? " workflow is stuck: \"" : " workflows are stuck, such as \"",
                  absl::Utf8SafeCEscape(id), "\" of ", absl::Utf8SafeCEscape(actor));
  status.frame.setNotice(notice.c_str());
}

void StuckWorkflows::AddMetrics(MetricsText& out) const {
  const std::lock_guard lock(mutex_);
  out.Add("troupe_workflows_stuck", "gauge", "Workflows that are stuck on this node.",
          static_cast<double>(Count()));
}

}  // namespace troupe::workflows

std::unique_ptr<troupe::NodeExtension> troupe::Workflows::Extend(NodeSelf& node) const {
  return std::make_unique<workflows::StuckWorkflows>(node.machine().control());
}
