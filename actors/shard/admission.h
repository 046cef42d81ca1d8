// Decides whether a shard that serves runs a call, parks it, or sends it back to its caller. The
// checks that end a call with an error are in call_checks.h and activation/refusals.h.
//
// Pure: does no I/O and reads no clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "troupe/actors/activation/shard_phase.h"
#include "troupe/actors/channels/deliveries.h"
#include "troupe/actors/replication/shard_replica.h"

namespace troupe {

// How many calls may be parked at one shard. Further calls go back to their callers, which send
// them again.
inline constexpr size_t kParkedMax = 4096;

// All that the decision depends on, beside the shard's phase.
struct CallAtShard {
  ShardId shard = 0;
  size_t parked = 0;            // How many calls are parked.
  bool would_overtake = false;  // The parked calls are being run now, and this is none of them.
  bool is_message = false;      // It has come through the shard's channels.
  bool read_only = false;
  bool runs_while_closed = false;  // It is a call of the restore itself.
  bool holds_up_a_move = false;    // Some shard cannot move until the call is answered.
};

struct CallAdmission {
  enum Action : uint8_t { kRun, kPark, kSendBack } action = kRun;
  std::string why = {};  // For kSendBack.
};

using ReplicaAdmits = absl::FunctionRef<absl::Status(CallKind)>;  // See ShardReplica::Admit().

CallAdmission AdmitCall(ShardPhase phase, const CallAtShard& call, ReplicaAdmits replica);

// Returns true if the channels may hand over messages of this kind. Each then passes AdmitCall().
bool AdmitsMessages(ShardPhase phase, LaneKind kind, ReplicaAdmits replica,
                    absl::FunctionRef<bool()> a_method_runs);

std::string WhyClosed(ShardId shard);

}  // namespace troupe
