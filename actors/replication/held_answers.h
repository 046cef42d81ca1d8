// HeldAnswers: the answers and calls that must not leave a primary yet, because a failover could
// still undo what they say (docs/protocol.md P3.5, P4.2).
//
// Does no I/O and reads no clock. Everything that it holds belongs to one epoch.
#pragma once

#include <map>

#include "troupe/runtime/recycled.h"

namespace troupe {

// What one read must wait for, decided when the read starts.
struct ReadTicket {
  // The voters or new leases must confirm that this replica is still the primary. This is the
  // number of the confirmation, or 0 if the present leases are enough.
  uint64_t confirmation = 0;
};

// How far a primary has come in its epoch, or how far it must come before an answer may leave.
struct SafePoint {
  uint64_t batch = 0;         // All in-sync replicas have the batches up to this one.
  uint64_t confirmation = 0;  // See ReadTicket.

  bool Covers(SafePoint needed) const {
    return needed.batch <= batch && needed.confirmation <= confirmation;
  }
};

class HeldAnswers {
 public:
  // Is called with true if the answer may leave, and with false by FailAll(). It may call Hold().
  using Done = RecycledFunction<void(bool)>;

  bool empty() const { return by_batch_.empty() && by_confirmation_.empty(); }
  void Hold(SafePoint needed, Done done) {
    by_batch_.emplace_hint(by_batch_.end(), needed.batch,
                           std::pair(needed.confirmation, std::move(done)));
  }
  // Releases the answers that `reached` covers. Returns true if there were any.
  bool Release(SafePoint reached) { return End(reached, true); }
  void FailAll() { End({UINT64_MAX, UINT64_MAX}, false); }

 private:
  bool End(SafePoint reached, bool ok) {
    bool any = false;
    while (!by_batch_.empty() && by_batch_.begin()->first <= reached.batch) {
      auto held = std::move(by_batch_.extract(by_batch_.begin()).mapped());
      any |= held.first == 0;
      held.first == 0 ? held.second(ok) : (void)by_confirmation_.insert(std::move(held));
    }
    for (; !by_confirmation_.empty() && by_confirmation_.begin()->first <= reached.confirmation;
         any = true)
      by_confirmation_.extract(by_confirmation_.begin()).mapped()(ok);
    return any;
  }

  // An answer waits first for its batch, and then, if it needs one, for its confirmation.
  RecycledMultimap<uint64_t, std::pair<uint64_t, Done>> by_batch_;
  std::multimap<uint64_t, Done> by_confirmation_;
};

}  // namespace troupe
