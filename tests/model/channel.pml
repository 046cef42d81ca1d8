// One-way calls from one shard to another run once and in order, through failovers and moves of
// both (docs/channels.md C1 to C4). A letter that has been sent may arrive at any later time, any
// number of times, or never. This includes all that a deposed primary can send.
//
// Rules: sent_early confirmed_early number_outside_batch mailbox_outside_batch gap_taken
// Rules: repeat_taken serves_unreconciled

#define LETTERS 3
#define FAILOVERS 2

typedef Data {
  byte last;     // The last number that was given out, or taken.
  byte letters;  // The set of this channel's numbers. The others go to other shards.
  byte done;     // Up to here, letters have left the sender's outbox, or the receiver's mailbox.
}
#define Copy(a, b) b.last = a.last; b.letters = a.letters; b.done = a.done
#define Same(a, b) (a.last == b.last && a.letters == b.letters && a.done == b.done)
#include "replicas.inc"

Shard sender, receiver;
byte sent[LETTERS + 1];  // For each number, the set of `previous` with which it has left.
byte confirmed;          // The highest number that has gone back.

#define Has(set, n) ((set) & (1 << (n)))
#define UpTo(set, n) ((set) & ((2 << (n)) - 1))
#define Holds(n) (n > sender.live.done && Has(sender.live.letters, n))
#define Previous(n) (n > 2 && Holds(2) -> 2 : (n > 1 && Holds(1) -> 1 : 0))

#define TELL(here)                                                                     \
  :: d_step { Serves(sender) && sender.live.last < LETTERS -> sender.live.last++;      \
              sender.live.letters = sender.live.letters | (here << sender.live.last) }
#define SEND(n)                                                                        \
  :: d_step { Serves(sender) && Holds(n) && (n <= sender.safe.last || sent_early) ->   \
              sent[n] = sent[n] | (1 << Previous(n)) }
#define TAKE(n)                                                                        \
  :: d_step { Serves(receiver) && (n > receiver.live.last || repeat_taken) &&          \
              UpTo(sent[n], (gap_taken -> LETTERS : receiver.live.last)) ->            \
              assert((receiver.live.letters >> n) == 0);                               \
              receiver.live.last = n;                                                  \
              receiver.live.letters = receiver.live.letters | (1 << n) }
#define DISCARD(n) \
  :: d_step { Serves(sender) && Holds(n) && n <= confirmed -> sender.live.done = n }
#define LETTER(n) SEND(n) TAKE(n) DISCARD(n)

inline OnReceiversBatch() {
  receiver.batch.last = (number_outside_batch -> receiver.safe.last : receiver.batch.last);
  receiver.batch.letters =
      UpTo(receiver.batch.letters, (mailbox_outside_batch -> receiver.batch.done : LETTERS))
}

// Whichever replicas lead next: the receiver has the first letters that were told to it and no
// others, and all that the sender has discarded.
#define Agree(s, r) (s.done <= r.last && UpTo(s.letters, r.last) == UpTo(r.letters, r.last))
#define AgreesWithReceiver(s) (Agree(s, receiver.follower[0]) && Agree(s, receiver.follower[1]))

active proctype World() {
  do
  TELL(0) TELL(1)  // A method that runs again may tell somebody else.
  LETTER(1) LETTER(2) LETTER(3)
  :: d_step { Serves(receiver) -> receiver.live.done = receiver.live.last }
  :: d_step { Serves(receiver) && receiver.safe.last > confirmed -> confirmed = receiver.safe.last }
  :: d_step { confirmed_early && receiver.live.last > confirmed -> confirmed = receiver.live.last }
  REPLICATE(sender, skip, skip)
  REPLICATE(receiver, OnReceiversBatch(), skip)
  :: assert(AgreesWithReceiver(sender.follower[0]) && AgreesWithReceiver(sender.follower[1]))
  :: assert(!(goal && receiver.safe.letters == (1 << 1 | 1 << 3) && sender.safe.done == 3 &&
              failovers == FAILOVERS))
  od
}
