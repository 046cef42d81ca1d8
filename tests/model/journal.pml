// A run goes the same way in its replay, sends nothing twice, and is refused only without an effect
// (docs/channels.md C9, C10, R2 and R5). The method calls A, which may be refused as late, and then B.
// Its third call names the one whose answer it has heard first, and the time. When that is answered,
// the actor runs the method once more. channel.pml proves the channels.
//
// Rules: journal_outside_batch order_not_journaled clock_not_journaled run_not_named
// Rules: refusal_ends_run serves_unreconciled

#define RUNS 2
#define FAILOVERS 2
#define A 1
#define B 2
#define THIRD 4
#define LATE 4   // As an answer: the first letter to A was refused.
#define AGAIN 8  // As a letter: the second one to A.

typedef Data {
  byte ended;  // How many runs have ended.
  byte steps;  // The journal: how many calls the open run has made,
  byte first;  // the answer that it has heard first,
  byte heard;  // the set of all that it has heard,
  byte now;    // the time that it has read,
  byte third;  // and the argument of its third call.
  byte sent;   // The set of letters that have entered the outbox, each as Of() its run.
  byte taken   // Likewise, the answers that were taken from channels.
}
#define Copy(a, b) b.ended = a.ended; b.steps = a.steps; b.first = a.first; b.heard = a.heard; \
                   b.now = a.now; b.third = a.third; b.sent = a.sent; b.taken = a.taken
#define Same(a, b) (a.ended == b.ended && a.steps == b.steps && a.first == b.first && \
                    a.heard == b.heard && a.now == b.now && a.third == b.third && \
                    a.sent == b.sent && a.taken == b.taken)
#include "replicas.inc"

Shard shard;
byte made, winner;  // The method's own variables, which a failover loses.
byte left;          // The letters that have left.
byte seen[RUNS];    // What the third callee was told.
byte late;          // The first letters to A that its shard has refused.

#define here shard.live
#define Runs (Serves(shard) && here.ended < RUNS)
#define Of(number, what) ((what) << (4 * (number)))
#define Own(what) Of(here.ended, what)

inline Send(letter) { assert(!(here.sent & Own(letter))); here.sent = here.sent | Own(letter) }
inline Call(argument) {
  made++;
  if
  :: made <= here.steps -> assert(made < 3 || here.third == argument)
  :: else -> here.steps++; here.third = argument; Send(1 << (made - 1))
  fi
}

inline Leave() {
  if
  :: shard.safe.sent & ~left & Of(shard.safe.ended, THIRD) -> seen[shard.safe.ended] = shard.safe.third
  :: else
  fi;
  left = left | shard.safe.sent
}

inline ForgetMethod() { made = 0; winner = 0 }
inline EndRun() {
  here.ended++; here.steps = 0; here.first = 0; here.heard = 0; here.now = 0; here.third = 0;
  ForgetMethod()
}
inline Hear(answer) {
  if
  :: answer != LATE -> here.first = (here.first == 0 -> answer : here.first);
                       here.heard = here.heard | answer
  :: answer == LATE && here.steps > 1 && !refusal_ends_run -> Send(AGAIN)
  :: else -> assert(!(here.sent & Own(B))); EndRun()
  fi
}

#define HasRun(of) (left & Of(of, (late & Of(of, A) -> AGAIN : A)))
#define ANSWER(of, answer, is_there)                                                    \
  :: d_step { Runs && (is_there) && !(here.taken & Of(of, answer)) ->                   \
              here.taken = here.taken | Of(of, answer);                                 \
              if                                                                        \
              :: of == here.ended || run_not_named -> assert(of == here.ended); Hear(answer) \
              :: else                                                                   \
              fi }
#define CALLEES(of)                                                                     \
  ANSWER(of, A, HasRun(of)) ANSWER(of, B, left & Of(of, B)) ANSWER(of, LATE, late & Of(of, A)) \
  :: d_step { Serves(shard) && (shard.safe.sent & ~left & Of(of, A)) ->                 \
              late = late | Of(of, A); Leave() }

inline OnBatch() {
  shard.batch.steps = (journal_outside_batch -> shard.safe.steps : shard.batch.steps)
}

active proctype World() {
  do
  :: d_step { Runs && made < 2 -> Call(0) }
  CALLEES(0) CALLEES(1)
  :: d_step { Runs && made == 2 && here.first != 0 && winner == 0 ->
              winner = (order_not_journaled && (here.heard & A) -> A : here.first);
              here.now = (here.now == 0 || clock_not_journaled -> failovers + 1 : here.now) }
  :: d_step { Runs && made == 2 && winner != 0 -> Call(winner + 4 * here.now) }
  // The method ends. If an operator ends it, it may have an answer left to come.
  :: d_step { Runs && made == 3 && (left & Own(THIRD)) ->
              assert(seen[here.ended] == here.third); EndRun() }
  :: d_step { Serves(shard) && (shard.safe.sent & ~left) -> Leave() }
  REPLICATE(shard, OnBatch(), ForgetMethod())
  :: assert(!(goal && shard.safe.ended == RUNS && failovers == FAILOVERS))
  od
}
