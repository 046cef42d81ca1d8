// BuildWatch: finds out whether a node does worse with a new build than with its former one, for
// `troupe status` and /metrics. So a bad build is named even if no `troupe rolling-restart`
// watches.
//
// A process that stops leaves its figures in the data directory. If the next one has another build,
// it compares its own figures with them during its first hour.
//
// Used on the control loop.
#pragma once

#include <optional>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/node_extension.h"
#include "troupe/metrics/metrics_text.h"
#include "troupe/ops/status/work_done.h"

namespace troupe {

class BuildWatch : public NodeExtension, public MetricsSource {
 public:
  explicit BuildWatch(NodeSelf& node) : node_(node) {}

 protected:
  void OnMap(const SharedMap& map, const Introduction& self) override;
  void AddStatus(StatusOfNode& status) const override;

 private:
  kj::Promise<void> Drain() override;
  void Stop() override;
  void AddMetrics(MetricsText& out) const override;

  std::optional<WorkDone> ReadFormerWork() const;
  kj::Promise<void> Watch(WorkDone former, absl::Time until);
  void Judge(const WorkDone& former, const Payload& status);

  NodeSelf& node_;
  std::optional<uint64_t> build_;  // Set by the first map that has this process.
  std::optional<Worsening> worsening_;
  kj::Promise<void> watching_ = nullptr;
};

}  // namespace troupe
