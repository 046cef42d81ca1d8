#include "troupe/transactions/protocol/actor_lock.h"

#include <utility>

namespace troupe {

LockVerdict Judge(const ActorLock* lock, const TransactionStamp& call) {
  if (lock == nullptr) return call.grant ? LockVerdict::kGone : LockVerdict::kTakes;
  if (lock->id == call.id) {
    return call.grant && call.grant != lock->grant ? LockVerdict::kGone : LockVerdict::kRuns;
  }
  if (call.grant) return LockVerdict::kGone;
  const bool older = std::pair(call.age, call.id) < std::pair(lock->age, lock->id);
  return older || call.is_first_call ? LockVerdict::kWaits : LockVerdict::kConflict;
}

}  // namespace troupe
