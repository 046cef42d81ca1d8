// HeldAnswers: answers that a primary must not send yet, and the actors whose changes are not in a
// batch yet.
//
// Does no I/O and reads no clock. A primary has a new HeldAnswers object in each epoch. The primary
// sends changes to the other copies in batches. An answer waits until the change of its actor is in
// a batch, and then until the other copies have this batch. Some reads also wait until the voters
// have confirmed that this copy is still the primary (docs/protocol.md P3.5, P4.2).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class HeldAnswers {
 public:
  struct Held {
    HoldToken token;
    // A read may have to wait until the voters have confirmed that this copy is still the primary.
    // This is the number of that confirmation, or 0 if the read does not wait for one.
    uint64_t confirmation = 0;
  };

  void MarkDirty(const ActorId& actor) { Slot(actor).live = true; }
  void MarkOwnRowsDirty() { own_rows_dirty_ = true; }
  void Stage(const ActorId& actor, ActorChange change);
  size_t StagedRowBytes(const ActorId& actor) const;

  // Makes sure that the next batch contains the changes of all methods that `actor` has finished,
  // even if the batch is full (P6.24). Returns false if earlier batches already contain all these
  // changes. `live_bytes` is the size of the changes that were not passed to Stage() yet.
  bool Expose(const ActorId& actor, TurnState turn, size_t live_bytes);
  size_t exposed_bytes() const { return exposed_bytes_; }  // Of the changes for the next batch.

  // Holds back an answer of `actor` until the other copies have the actor's changes. If some
  // changes are in no batch yet, the answer waits for the batch that will contain them. Otherwise
  // it waits for batch `seq`, the last one that changed the actor. If `kind` is kOutgoing, `held`
  // is a message sent by a running method, and waits only for the changes of earlier methods.
  void Hold(Held held, const ActorId& actor, HoldKind kind, uint64_t seq);

  // Gives `take` the changes for batch `seq`, about `bytes_max` bytes at most, in the order in
  // which the actors changed. The answers that wait for these changes now wait for batch `seq`. The
  // changes of a method that is still running wait for a later batch. Changes for which Expose()
  // was called go into this batch even if the batch is then larger than `bytes_max`.
  void Cut(ActorSource& source, uint64_t seq, size_t bytes_max, ActorSource::Take take);

  // Moves the answers that may be sent now to `out`. `complete` is the last batch that is fully
  // replicated. `confirmed` is the number of the latest confirmation that this copy is still the
  // primary, which some reads wait for.
  void Release(uint64_t complete, uint64_t confirmed, HoldTokens& out);
  // Removes and returns all held answers.
  std::vector<HoldToken> TakeAll();

  bool dirty() const { return own_rows_dirty_ || !order_.empty(); }
  bool dirty(const ActorId& actor) const { return dirty() && dirty_.contains(actor); }
  bool MayRelease(uint64_t complete) const {
    return !unconfirmed_.empty() || (!waiting_.empty() && waiting_.begin()->first <= complete);
  }
  bool empty() const { return !dirty() && waiting_.empty() && unconfirmed_.empty(); }

 private:
  using HeldList = absl::InlinedVector<Held, 1>;
  struct Dirty {
    Dirty() {}  // Does not clear the room for `staged`.
    // The actor has changed since `staged` was encoded or, if nothing is staged, since the last
    // batch.
    bool live = false;
    size_t exposed_bytes = 0;           // Not 0 if Expose() was called since the last batch.
    HeldList for_live;                  // Answers that wait for the changes after `staged`.
    std::optional<ActorChange> staged;  // The change that is already encoded for the next batch.
    HeldList for_staged;
  };
  Dirty& Slot(const ActorId& actor);

  RecycledMap<ActorId, Dirty> dirty_;
  RecycledList<RecycledMap<ActorId, Dirty>::iterator> order_;  // In which they have changed.
  bool own_rows_dirty_ = false;
  size_t exposed_bytes_ = 0;
  RecycledMultimap<uint64_t, Held> waiting_;  // Answers that wait for a batch, by its number.
  // Reads that wait only until the voters have confirmed that this copy is still the primary. The
  // key is the number of the confirmation.
  std::multimap<uint64_t, HoldToken> unconfirmed_;
};

}  // namespace troupe
