// Converts ReplicaMessage to its wire format (replication.capnp) and back.
//
// All sizes in a received message are checked before they are used.
#pragma once

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/actors/replication.capnp.h"
#include "troupe/actors/replication/replica_message.h"

namespace troupe {

void Encode(const ReplicaMessage& from, wire::ReplicaMessage::Builder out);

// Returns InvalidArgument if a part of the message is too large or of an unknown kind. The result
// borrows its updates from `in`.
absl::StatusOr<ReplicaMessage> DecodeReplicaMessage(wire::ReplicaMessage::Reader in);

}  // namespace troupe
