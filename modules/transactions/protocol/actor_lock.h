// ActorLock: a transaction lock on an actor.
//
// Plain data. The lock is part of the actor's savepoint. It is replicated together with the
// changes of the turn (run of a method) that takes it, and the end of the lock together with the
// outcome of the transaction (docs/protocol.md P6.15). Source of the rule that decides which
// transaction waits: Rosenkrantz, Stearns, Lewis, "System Level Concurrency Control for Distributed
// Database Systems" (wait-die), 1978.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// Counts from the arrival of a call, so that a client has no lock a minute after its last one.
inline constexpr absl::Duration kLockLimitMax = absl::Seconds(45);

// Identifies one acquisition of an actor's transaction lock. The pair is unique for the actor:
// `turn` counts the actor's method runs and only rises. It restarts only if the shard loses its
// state, and then `lineage`, which rises with each such loss, is higher.
struct Grant {
  uint64_t lineage = 0;
  uint64_t turn = 0;  // The turn that took the lock. 0: no lock.

  explicit operator bool() const { return turn != 0; }
  friend bool operator==(const Grant&, const Grant&) = default;
};

// No lock has this grant, so a call that names it never runs.
inline constexpr Grant kEndedGrant{0, UINT64_MAX};

// Says where a method executes. The execution ends with that epoch at the latest.
struct ShardEpoch {
  ShardId shard = 0;
  Epoch epoch = 0;  // 0: the caller is a client.
};

// Data about the transaction that each of its calls carries.
struct TransactionStamp {
  Id128 id;         // Id of this run of the transaction.
  int64_t age = 0;  // Of two transactions, the one with the lower number is older.
  absl::Duration limit;
  ActorId decider;     // The calling actor, or the actor that the transaction has called first.
  Grant grant;         // The lock that the transaction already has on the callee, if any.
  uint64_t owner = 0;  // OwnerOfRun(). Never sent.
  bool is_first_call = false;  // The run has no lock yet, and makes no other call meanwhile.
  ShardEpoch caller = {};
};

struct TransactionClaim : Claim {
  TransactionStamp stamp;
  absl::Time arrived;
  CallMetadata caller = {};  // As it was before the interceptors.
};
inline const TransactionStamp& StampOf(const Claim& claim) {
  return static_cast<const TransactionClaim&>(claim).stamp;
}

// The stamp of the call that has taken the lock, with the grant that the call has got.
using ActorLock = TransactionStamp;

// What happens when a call of a transaction arrives at an actor.
enum class LockVerdict : uint8_t {
  kTakes,     // The call runs, and its transaction takes the lock.
  kRuns,      // The call runs: its transaction has the lock.
  kWaits,     // The call waits: its transaction is older than the holder, or has no lock yet.
  kConflict,  // The call is refused: its transaction is younger, and waiting might cause a
              // deadlock.
  kGone,      // The call is refused: the lock that it relies on has ended.
};
LockVerdict Judge(const ActorLock* lock,
                  const TransactionStamp& call);  // `lock` is null if unlocked.

}  // namespace troupe
