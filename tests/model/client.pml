// Two calls of a client to one actor run at most once and in order, and no answered call is lost,
// although the shard forgets answers (docs/channels.md C7, C8). Each sending arrives at most once,
// at any later time and at any primary, or never.
//
// Rules: late_sending_taken taken_outside_batch answer_outside_batch previous_ignored
// Rules: answered_early serves_unreconciled

#define FAILOVERS 2
#define SENDINGS 4

// The calls are the bits 1 and 2.
typedef Data { byte taken; byte effects; byte stored }
#define Copy(a, b) b.taken = a.taken; b.effects = a.effects; b.stored = a.stored
#define Same(a, b) (a.taken == b.taken && a.effects == b.effects && a.stored == b.stored)
#include "replicas.inc"

Shard shard;
byte taken, admitted;  // Only in the memory of the primary.
byte sent, ended;      // Of the client.
byte call[SENDINGS + 1], reported[SENDINGS + 1];

#define SEND(c)                                                                                \
  :: d_step { sent < SENDINGS && !(ended & c) -> sent++; call[sent] = c; reported[sent] = ended }
#define ANSWER(c)                                                                              \
  :: d_step { Serves(shard) && (admitted & c) &&                                               \
              ((answered_early -> shard.live.effects : shard.safe.effects) & c) ->             \
              ended = ended | c }
#define ARRIVE(n)                                                                              \
  :: d_step { Serves(shard) && call[n] != 0 && (n > taken || late_sending_taken) ->            \
              taken = n; Release(reported[n]); Admit(call[n], reported[n]);                    \
              call[n] = 0; reported[n] = 0 }

inline Release(calls) {
  shard.live.taken = ((shard.live.stored & calls) && !taken_outside_batch -> taken : shard.live.taken);
  shard.live.stored = shard.live.stored & ~calls
}

inline Admit(c, done) {
  if
  :: c == 2 && !((admitted | done) & 1) && !previous_ignored -> skip
  :: else ->
     admitted = admitted | c;
     assert((shard.live.stored & c) || shard.live.effects == c - 1);
     shard.live.effects = shard.live.effects | c;
     shard.live.stored = shard.live.stored | c
  fi
}

inline OnBatch() { shard.batch.stored = (answer_outside_batch -> 0 : shard.batch.stored) }
inline OnNewPrimary() { taken = shard.live.taken; admitted = 0 }

active proctype World() {
  do
  SEND(1) SEND(2) ANSWER(1) ANSWER(2)
  ARRIVE(1) ARRIVE(2) ARRIVE(3) ARRIVE(4)
  REPLICATE(shard, OnBatch(), OnNewPrimary())
  :: assert((shard.live.effects & ended) == ended)
  :: assert(!(goal && ended == 3 && shard.safe.stored == 2 && failovers == FAILOVERS))
  od
}
