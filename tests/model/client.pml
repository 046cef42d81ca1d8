// A client's call runs at most once, although a shard refuses calls without storing anything, and
// the client then makes the call again under a new number (docs/channels.md C8). Each sending
// arrives at most once, at any later time and at any primary.
//
// Rules: refusal_always_final skipped_told_early answer_outside_batch serves_unreconciled

#define FAILOVERS 2

// The call is letter 1 at first. Letter 2 is the blank that passes it, and letter 3 the call again.
typedef Data { byte taken; byte effects; byte answered }
#define Copy(a, b) b.taken = a.taken; b.effects = a.effects; b.answered = a.answered
#define Same(a, b) (a.taken == b.taken && a.effects == b.effects && a.answered == b.answered)
#include "copies.inc"

Shard shard;
byte number = 1;       // Of the call.
byte sendings;         // Of letter 1.
byte under_way[4];
bool refused, skipped; // What the shard has said about letter 1.
bool passing;          // The client has decided to pass letter 1.

#define Skips(state) (state.taken > 1 && state.answered != 1)
#define ARRIVE(n)                                                                              \
  :: d_step { Serves(shard) && under_way[n] > 0 -> under_way[n]--;                             \
              if                                                                               \
              :: n > shard.live.taken && n == 2 -> shard.live.taken = n                        \
              :: n > shard.live.taken && n != 2 ->                                             \
                 shard.live.taken = n; shard.live.effects++; shard.live.answered = n           \
              :: else                                                                          \
              fi }

inline OnBatch() { shard.batch.answered = (answer_outside_batch -> 0 : shard.batch.answered) }

active proctype World() {
  do
  :: d_step { number == 1 && sendings < 3 -> sendings++; under_way[1]++ }
  :: d_step { passing -> under_way[2] = 1 }
  :: d_step { number == 3 -> under_way[3] = 1 }
  ARRIVE(1) ARRIVE(2) ARRIVE(3)
  // Any node may refuse, also one that does not know what was taken.
  :: d_step { under_way[1] > 0 -> under_way[1]--; refused = true }
  :: d_step { Serves(shard) && (skipped_told_early -> Skips(shard.live) : Skips(shard.safe)) ->
              skipped = true }
  :: d_step { refused && sendings > 1 -> passing = true }
  :: d_step { skipped || (refused && (sendings == 1 || refusal_always_final)) -> number = 3 }
  REPLICATE(shard, OnBatch(), skip)
  :: assert(shard.live.effects <= 1)
  :: assert(!(goal && passing && shard.safe.answered == 3 && failovers == FAILOVERS))
  od
}
