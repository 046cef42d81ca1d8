// Part of OperatorDesk: removes a node for good (docs/protocol.md P2.14).
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/removal.h"
#include "troupe/membership/service/alarm.h"
#include "troupe/membership/service/operator_desk.h"
#include "troupe/membership/service/seen_map.h"

namespace troupe {
namespace {

// A removal takes at most two changes of the voters, each of two steps, and RemoveNode. The other
// steps are for commands that the coordinator's own changes have overtaken.
constexpr int kRemovalStepsMax = 12;
constexpr absl::Duration kRemovalStepLimit = absl::Seconds(5);
constexpr absl::Duration kRemovalAgain = absl::Milliseconds(100);

absl::Status NoSuchNode(const ClusterState& map, const std::string& name) {
  std::vector<std::string> excluded;
  for (const NodeEntry& node : map.nodes) {
    if (node.state == NodeState::kExcluded) excluded.push_back(node.name);
  }
  return absl::NotFoundError(absl::StrCat(
      "the cluster has no node named \"", name,
      "\"; nodes that are excluded: ", excluded.empty() ? "none" : absl::StrJoin(excluded, ", ")));
}

}  // namespace

// The node sees in the map that it has to leave, and does the rest itself.
kj::Promise<OperatorReply> OperatorDesk::RemoveRunning(const NodeEntry& node, bool confirmed) {
  const ClusterState& map = *maps_.map();
  const auto has_copy = [&node](const ShardEntry& shard) { return Contains(shard.isr, node.boot); };
  ClusterState without = map;
  std::ranges::find(without.nodes, node.name, &NodeEntry::name)->state = NodeState::kLeft;
  const std::vector<size_t> possible = CopiesWanted(without, Copies(without));
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    if (!has_copy(map.shards[id]) || possible[map.RoleOf(id)] > 0) continue;
    return Refusal(absl::FailedPreconditionError(absl::StrCat(
        "no other node that is up can take the shards of role ",
        Describe(map.roles[map.RoleOf(id)]), " from node ", node.name, ": start one first")));
  }
  if (CountUp(without) == 0) return Refusal(absl::FailedPreconditionError("no other node is up"));
  // With fewer nodes, shards need fewer copies. That must not count on a node that has none in
  // sync.
  const auto away = std::ranges::find(map.nodes, NodeState::kExcluded, &NodeEntry::state);
  for (ShardId id = 0; away != map.nodes.end() && !node.leaving() && id < map.shards.size(); ++id) {
    if (!has_copy(map.shards[id]) || possible[map.RoleOf(id)] >= map.min_isr(id)) continue;
    return Refusal(absl::FailedPreconditionError(
        absl::StrCat("node ", away->name, " is away, so without node ", node.name,
                     " too few copies would be left: first start that node again, or remove it")));
  }
  if (!confirmed) {
    return Refusal(absl::FailedPreconditionError(
        absl::StrCat("node ", node.name,
                     " is running: add --yes, and it hands over all that it has and leaves the "
                     "cluster for good. To restart it, just stop it")));
  }
  const OperatorReply under_way = Refusal(absl::AbortedError(
      absl::StrCat("node ", node.name, " is handing over its vote and its copies")));
  if (node.leaving()) return OperatorReply(under_way);
  self_.log().Info("an operator removes a running node", {{"name", node.name}});
  return shell_.Execute(Drain{node.name, node.boot}, kRemovalStepLimit)
      .then(
          [under_way](absl::Status&& status) { return status.ok() ? under_way : Refusal(status); });
}

absl::Status OperatorDesk::CheckRemoval(const NodeEntry& node, bool confirmed) const {
  if (node.state != NodeState::kExcluded || SeemsToRun(self_, gossip_.swim(), node)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "node ", node.name,
        " has no work, but its process still runs: it is ending, starting, or cut off from some "
        "nodes. Ask again in a few seconds, or stop its process first"));
  }
  const ClusterState seen = SeenMap(self_, gossip_.swim(), *maps_.map());
  const size_t last = CountLastCopies(seen, node.boot);
  if (last > 0) {
    return absl::FailedPreconditionError(
        absl::StrCat(last, " shards have no copy on a running node, and wait for node ", node.name,
                     ": start it again, or first give them up with `troupe declare-lost`"));
  }
  if (!confirmed && HasElectableCopy(seen, node.boot)) {
    return absl::FailedPreconditionError(
        absl::StrCat("some shards have too few copies, and still count on that of node ", node.name,
                     ": start it again, or add --yes to give up its copies"));
  }
  return absl::OkStatus();
}

kj::Promise<OperatorReply> OperatorDesk::Remove(OperatorRequest request, int steps) {
  const ClusterState& map = *maps_.map();
  const NodeEntry* node = map.FindNode(request.node);
  if (node == nullptr) return Refusal(NoSuchNode(map, request.node));
  if (node->state == NodeState::kLeft) return Done({});
  if (node->alive() && SeemsToRun(self_, gossip_.swim(), *node))
    return RemoveRunning(*node, request.confirmed);
  if (absl::Status s = CheckRemoval(*node, request.confirmed); !s.ok()) return Refusal(s);
  auto step = NextStepOf(
      RemoveNode{node->name, node->boot, node->generation, RemoveNode::Grounds::kOperator}, map);
  if (!step.ok()) return Refusal(step.status());
  if (steps >= kRemovalStepsMax) {
    return Refusal(absl::UnavailableError("the voters keep changing: ask again"));
  }
  if (steps == 0) self_.log().Warning("an operator removes a node", {{"name", node->name}});
  return shell_.Execute(*std::move(step), kRemovalStepLimit)
      .then([this, request, steps](absl::Status&& status) -> kj::Promise<OperatorReply> {
        // A new voter may be suspected for a moment.
        const bool passes = absl::IsFailedPrecondition(status) ||
                            (absl::IsUnavailable(status) && steps + 1 < kRemovalStepsMax);
        if (!status.ok() && !passes) return Refusal(status);
        return self_.host.timer()
            .afterDelay(KjWait(status.ok() ? absl::ZeroDuration() : kRemovalAgain))
            .then([this, request, steps] { return Remove(request, steps + 1); });
      });
}

}  // namespace troupe
