#include "troupe/actors/shard/admission.h"

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

bool MustWait(ShardPhase phase, const CallAtShard& call) {
  if (phase.closed) return !call.runs_while_closed;         // Only the restore may run.
  if (phase.starting) return true;                          // Interrupted runs come first.
  if (!phase.moving && !call.would_overtake) return false;  // The usual case.
  return !call.holds_up_a_move;  // A move must not wait for a call that waits for the move.
}

CallKind KindOfCall(ShardPhase phase, const CallAtShard& call) {
  if (phase.moving && call.holds_up_a_move) return CallKind::kAwaited;
  return call.read_only ? CallKind::kReadOnly : CallKind::kMutating;
}

}  // namespace

CallAdmission AdmitCall(ShardPhase phase, const CallAtShard& call, ReplicaAdmits replica) {
  using enum CallAdmission::Action;
  if (MustWait(phase, call)) {
    // A message waits in its lane instead, where it keeps its order.
    if (!call.is_message && call.parked < kParkedMax) return {kPark};
    return {kSendBack, phase.closed ? WhyClosed(call.shard)
                                    : absl::StrCat("shard ", call.shard, " is moving")};
  }
  if (call.is_message) return {kRun};  // AdmitsMessages() has asked the replica.
  const absl::Status admitted = replica(KindOfCall(phase, call));
  if (!admitted.ok()) return {kSendBack, std::string(admitted.message())};
  return {kRun};
}

bool AdmitsMessages(ShardPhase phase, LaneKind kind, ReplicaAdmits replica,
                    absl::FunctionRef<bool()> a_method_runs) {
  if (!phase.takes_calls() || phase.held) return false;
  if (!phase.moving) return replica(CallKind::kMutating).ok();
  // A move waits for the end of the running methods, which may wait for calls and answers (P3.14).
  return kind == LaneKind::kAwaited && replica(CallKind::kAwaited).ok() && a_method_runs();
}

std::string WhyClosed(ShardId shard) {
  return absl::StrCat(
      "shard ", shard,
      " is closed until `troupe restore` has put all actors in; if that command was "
      "interrupted, run it again");
}

}  // namespace troupe
