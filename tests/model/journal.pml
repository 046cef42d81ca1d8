// A method that runs again after a failover goes the same way, and sends nothing twice
// (docs/channels.md C9 and C10). The method calls A and B at once. Its third call names the one whose
// outcome it has heard first, and says whether that was a time-out. Then it ends, without waiting for
// the other, and the actor runs the method once more. channel.pml proves the channels.
//
// Rules: journal_outside_batch order_not_journaled timeout_not_journaled run_not_named
// Rules: serves_unreconciled

#define RUNS 2
#define FAILOVERS 2
#define A 1
#define B 2
#define TIMEOUT 4

typedef Data {
  byte ended;    // How many runs have ended.
  byte steps;    // The journal: how many calls the open run has made,
  byte first;    // the outcome that it has heard first,
  byte heard;    // and the set of all that it has heard.
  byte letters;  // How many letters have entered the outbox.
  byte third;    // The argument of the open run's third call.
  byte taken;    // The set of Answer()s that were taken from channels.
}
#define Copy(a, b) b.ended = a.ended; b.steps = a.steps; b.first = a.first; b.heard = a.heard; \
                   b.letters = a.letters; b.third = a.third; b.taken = a.taken
#define Same(a, b) (a.ended == b.ended && a.steps == b.steps && a.first == b.first && \
                    a.heard == b.heard && a.letters == b.letters && a.third == b.third && \
                    a.taken == b.taken)
#include "copies.inc"

Shard shard;
byte made, winner;  // The method's own variables, which a failover loses.
byte left;          // How many letters have left.
byte seen[RUNS];    // What the third callee was told.

#define here shard.live
#define Runs (Serves(shard) && here.ended < RUNS)
#define Answer(of, callee) (callee << (2 * of))

inline Call(argument) {
  made++;
  if
  :: made <= here.steps -> assert(made < 3 || here.third == argument)
  :: else -> here.steps++; here.letters++; here.third = argument;
             assert(here.letters == 3 * here.ended + made)
  fi
}

inline Hear(outcome) {
  here.first = (here.first == 0 -> outcome : here.first);
  here.heard = here.heard | outcome
}

#define ANSWER(of, callee)                                                                        \
  :: d_step { Runs && left >= 3 * of + callee && !(here.taken & Answer(of, callee)) ->             \
              here.taken = here.taken | Answer(of, callee);                                         \
              if                                                                                  \
              :: (of == here.ended || run_not_named) && here.steps >= callee ->                       \
                 assert(of == here.ended); Hear(callee)                                              \
              :: else                                                                             \
              fi }

inline OnBatch() {
  shard.batch.steps = (journal_outside_batch -> shard.safe.steps : shard.batch.steps)
}
inline ForgetMethod() { made = 0; winner = 0 }

active proctype World() {
  do
  :: d_step { Runs && made < 2 -> Call(0) }
  ANSWER(0, A) ANSWER(0, B) ANSWER(1, A) ANSWER(1, B)
  :: d_step { Runs && made == 2 && here.first == 0 && winner == 0 ->
              if :: timeout_not_journaled -> winner = TIMEOUT :: else -> Hear(TIMEOUT) fi }
  :: d_step { Runs && made == 2 && here.first != 0 && winner == 0 ->
              winner = (order_not_journaled && (here.heard & A) -> A : here.first) }
  :: d_step { Runs && made == 2 && winner != 0 -> Call(winner) }
  // The third call is answered.
  :: d_step { Runs && made == 3 && left >= here.letters -> assert(seen[here.ended] == winner);
              here.ended++; here.steps = 0; here.first = 0; here.heard = 0; here.third = 0; ForgetMethod() }
  :: d_step { Serves(shard) && left < shard.safe.letters -> left++;
              if :: left % 3 == 0 -> seen[left / 3 - 1] = shard.safe.third :: else fi }
  REPLICATE(shard, OnBatch(), ForgetMethod())
  :: assert(!(goal && shard.safe.ended == RUNS && failovers == FAILOVERS))
  od
}
