// Callees: remembers which other actors (callees) an actor has called. Callees keep records of the
// actor's calls until the actor tells them that it will not repeat these calls. For this, the actor
// sends its mark: the number of its oldest turn that may run again (docs/protocol.md P6.5).
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/kept_state.h"

namespace troupe {

// How many callees an actor remembers. Further callees are not told when they can drop the records
// of the actor's calls. They keep these records until the actor calls them again.
inline constexpr size_t kCalledMax = 1 << 16;

class Callees {
 public:
  Callees(ActorSelf& self, KeptState& kept) : self_(self), kept_(kept) {}

  // Notes that the turn with the number `turn` calls `callee`.
  void Note(const ActorId& callee, uint64_t turn, absl::Time now);
  // Once the actor has not called a callee for a second, tells this callee to drop its records of
  // the actor's calls.
  void SendMarks(absl::Time now);
  absl::Time NextMarks() const;  // The time at which SendMarks() may next have work.
  // Called between turns. If a turn has made many calls to one callee and will not repeat them,
  // tells that callee to drop its records of these calls now, not after the usual delay. The callee
  // has limited space for records, and other callers may be waiting for it. And if this actor
  // failed over during the delay, the callee would keep the records for minutes.
  void SendMarksToBusy() {
    if (!busy_.empty()) SendMarksToListed();
  }
  // Called when a turn has failed. Cancels the early messages of SendMarksToBusy(). SendMarks()
  // still tells the callees to drop their call records, after its usual delay of one second.
  void ForgetBusy() { busy_.clear(); }
  // Tells all callees at once to drop their records of the actor's calls, because the activation
  // ends. `since` is the time at which the activation began to end.
  void SendAllMarks(absl::Time now, absl::Time since);
  // Returns true if all callees know that they can drop their records.
  bool all_marks_sent() const { return called_.empty(); }

 private:
  struct Called {
    uint64_t turn = 0;  // The newest turn that called the callee.
    absl::Time at;
    uint32_t calls = 0;  // How many calls `turn` has sent to the callee.
    bool sending_mark = false;
  };
  void SendMarksToListed();
  bool ResumeIsRequested() const;
  kj::Promise<void> Tell(const ActorId& callee, uint64_t mark);

  ActorSelf& self_;
  KeptState& kept_;
  std::map<ActorId, Called> called_;
  std::vector<ActorId> busy_;  // Callees to which one turn has made many calls.
  absl::Time next_look_ = absl::InfinitePast();
};

}  // namespace troupe
