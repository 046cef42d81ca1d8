// Change: applies one command to a copy of the cluster map.
//
// Internal to membership/map/apply*.cc. Each operator() makes only the change that its command asks
// for. UpdateShards() (shard_rules.h) then works out the consequences for all shards.
#pragma once

#include <string>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe::apply {

// The result of a command that is not refused: the map already showed the command's effect, or was
// changed.
enum class Outcome { kAlreadySo, kChanged };
using Result = absl::StatusOr<Outcome>;

template <typename... Words>
absl::Status Refused(const Words&... words) {
  return absl::FailedPreconditionError(absl::StrCat(words...));
}
template <typename... Words>
absl::Status Invalid(const Words&... words) {
  return absl::InvalidArgumentError(absl::StrCat(words...));
}

// Applies one command. `before_` is the old map. `after_` starts as a copy of the old map and is
// changed. For a command about one shard, both may be the same object.
class Change {
 public:
  Change(const ClusterState& before, ClusterState& after) : before_(before), after_(after) {}

  Result operator()(const Join& c);
  Result operator()(const MarkDown& c);
  Result operator()(const Readmit& c);
  Result operator()(const AlterIsr& c);
  Result operator()(const AddLearner& c);
  Result operator()(const RemoveLearner& c);
  Result operator()(const MovePrimary& c);
  Result operator()(const Drain& c);
  Result operator()(const EndGrace& c);
  Result operator()(const ReportDisk& c);
  Result operator()(const Leave& c);
  Result operator()(const RemoveNode& c);
  Result operator()(const Recover& c);
  Result operator()(const DeclareLost& c);
  Result operator()(const SetPendingVoters& c);
  Result operator()(const AdoptPendingVoters& c);
  Result operator()(const SetConfig& c);
  Result operator()(const Forgive& c);
  Result operator()(const AddOutline& c);

  Boot no_wait() const { return no_wait_; }

 private:
  NodeEntry* Find(const std::string& name);
  // Returns the node's entry if `boot` is the node's current boot number, else an error.
  absl::StatusOr<NodeEntry*> FindCurrent(const std::string& name, Boot boot);
  // Likewise, if the node is marked down and has this readmission count.
  absl::StatusOr<NodeEntry*> FindDown(const std::string& name, Boot boot, uint64_t readmissions);
  // Returns the shard if it exists, is in `epoch` and has a primary, else an error.
  absl::StatusOr<ShardEntry*> FindActive(ShardId id, Epoch epoch);
  absl::StatusOr<ShardEntry*> FindShard(ShardId id);
  absl::Status CheckLosesNothing(const NodeEntry& node) const;
  absl::Status CheckOthersTakeOver(const MarkDown& c) const;
  Result MarkDownForBug(const MarkDown& c);
  void RenameOnDisk(ReplicaId old, ReplicaId next, uint64_t time_ms);
  void ForgetOldestLeft(Boot but);

  const ClusterState& before_;
  ClusterState& after_;
  Boot no_wait_ = 0;
};

// Sets Bug::repaired if the cluster has all its replicas and voters.
void NoteRepairs(ClusterState& state);
// Returns true if an actor still blocks a worker of this process, as far as the map knows.
bool IsBlocked(const ClusterState& state, Boot boot);

}  // namespace troupe::apply
