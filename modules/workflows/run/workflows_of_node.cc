// What the module `workflows` has in each node. An actor finds each part by its class.
#include "troupe/actors/registry.h"
#include "troupe/workflows/run/marker_board.h"
#include "troupe/workflows/run/workflow_metrics.h"
#include "troupe/workflows/workflow.h"

namespace troupe::workflows {
namespace {

class WorkflowsOfNode final : public WorkflowMetrics, public MarkerBoard {
 public:
  explicit WorkflowsOfNode(NodeSelf& node)
      : WorkflowMetrics(node.machine().control(), node.registry()), MarkerBoard(node) {}

 private:
  void OnMap(const SharedMap& map, const Introduction&) override { TakeMap(map); }
  void Stop() override { StopWriting(); }
};

}  // namespace
}  // namespace troupe::workflows

std::unique_ptr<troupe::NodeExtension> troupe::Workflows::Extend(NodeSelf& node) const {
  return std::make_unique<workflows::WorkflowsOfNode>(node);
}
