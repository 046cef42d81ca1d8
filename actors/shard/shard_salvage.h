// Tells which records of a shard are damaged on all its replicas, and gives them up for an operator
// (docs/protocol.md P3.31, repair.capnp).
//
// Used on the event loop of the shard.
#pragma once

#include <string>

#include "absl/functional/function_ref.h"
#include "troupe/actors/calls/call.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class ActorStore;
class ShardReplica;

// Returns why the actor must refuse calls, or an empty text.
std::string WhyLost(const ActorStore& store, const ActorId& actor);

struct ShardLoss {
  std::string what = {};     // Empty unless the replica leads, and the shard lacks records.
  std::string awaited = {};  // The nodes that are down, and may have them.
};
ShardLoss FindLoss(const ShardReplica& replica, const ClusterState& map);

bool AsksForSalvage(const InboundCall& call);
// Returns the results of kRepairMethod for the subject `losses`. Works while the shard serves, and
// while its elected replica is damaged. Calls `give_up` if the operator accepts the loss.
Payload AnswerSalvage(const ShardReplica& replica, const ClusterState& map, const Payload& params,
                      absl::FunctionRef<void()> give_up);

}  // namespace troupe
