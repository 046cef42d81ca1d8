// Part of OperatorDesk: removes a node that is excluded for good (docs/protocol.md P2.14).
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/removal.h"
#include "troupe/membership/service/alarm.h"
#include "troupe/membership/service/operator_desk.h"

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

bool OperatorDesk::Runs(const NodeEntry& node) const {
  const auto member = gossip_.swim().Find(node.name);
  return node.nonce == self_.nonce ||
         (member && member->id.nonce == node.nonce && member->state == MemberState::kAlive);
}

absl::Status OperatorDesk::CheckRemoval(const NodeEntry& node, bool confirmed) const {
  if (node.state != NodeState::kExcluded || Runs(node)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "node ", node.name,
        " is not excluded, or still runs: stop it with SIGTERM, and it leaves by itself"));
  }
  // The map may not show yet that the nodes with the other copies have died.
  ClusterState seen = *maps_.map();
  for (NodeEntry& other : seen.nodes) {
    if (other.state != NodeState::kLeft && !Runs(other)) other.state = NodeState::kExcluded;
  }
  const Copies copies(seen);
  const auto last = std::ranges::count_if(
      seen.shards, [&](const ShardEntry& shard) { return IsLastCopy(shard, copies, node.boot); });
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
