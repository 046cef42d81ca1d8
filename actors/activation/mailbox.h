// Mailbox: the calls and other events that wait for their turn at an actor, mostly in order of
// arrival.
//
// Used on one event loop only. Besides calls, the mailbox contains timers that have fired, and
// one entry for each part that wants to wake. The part decides what to do when its entry comes up.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "kj/function.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/actor_timers.h"
#include "troupe/actors/names/row_id.h"

namespace troupe {

// Returns true if an actor has made the call, and false if a client has. The id alone does not tell
// this: the calls of $readOnly methods, pools and children have ids like those of clients.
inline bool IsFromActor(const InboundCall& call) {
  const CallHeader& header = call.header();
  return std::holds_alternative<ActorCall>(header.id) || header.by_actor || !header.chain.empty();
}

// Returns true if the call is for one of the actor's parts, and not for a method of its class.
inline bool IsForPart(const InboundCall& call) {
  return call.header().interface_id == kActivationInterface;
}

class Mailbox {
 public:
  struct Entry {
    kj::Own<InboundCall> call;         // Null if the entry is no call.
    kj::Own<ActorTimer::Entry> timer;  // Null if the entry is no timer.
    TableId part = 0;                  // 0 if the entry wakes no part.
  };

  bool empty() const { return entries_.empty(); }
  size_t size() const { return entries_.size() - taken_; }
  size_t calls_of_clients() const { return calls_of_clients_; }
  size_t CountTold() const;  // Counts the one-way calls.
  const Entry& at(size_t index) const { return entries_[taken_ + index]; }
  // Returns the call in the first entry. Returns null if the first entry is not a call, or if the
  // mailbox is empty.
  const InboundCall* FirstCall() const;

  void Put(kj::Own<InboundCall> call);
  void PutFirst(kj::Own<InboundCall> call);  // For a call that was about to run.
  // Puts back a client's call whose run was undone to break a deadlock. It goes behind the calls of
  // actors, so that the rest of the cycle runs first, but ahead of all other entries.
  void PutBack(kj::Own<InboundCall> call);
  void Put(kj::Own<ActorTimer::Entry> timer) { entries_.push_back({{}, kj::mv(timer)}); }
  bool PutWake(TableId part);  // Returns false if the mailbox already has this entry.

  Entry Take(size_t index);

  using Matches = kj::Function<bool(const InboundCall& call)>;
  // Returns the index of the first call that matches.
  std::optional<size_t> Find(Matches matches) const;
  // Returns true if a call matches. Tries the call that has matched last time first, so asking the
  // same question before each turn costs little.
  bool Contains(Matches matches) const;
  // These two functions say without a search whether calls with a claim wait here.
  bool HasClaim() const { return by_claim_ != nullptr; }
  bool HasClaim(const Id128& id) const { return by_claim_ != nullptr && by_claim_->contains(id); }
  // Removes and returns all calls that match, in order.
  std::vector<kj::Own<InboundCall>> TakeCalls(Matches matches);

  // No waiting call has a deadline before this time.
  absl::Time first_deadline() const { return first_deadline_; }
  // Removes and returns the calls whose deadline has passed.
  std::vector<kj::Own<InboundCall>> TakeLate(absl::Time now);
  std::vector<Entry> TakeAll();

 private:
  // Update the counts below when a call enters or leaves the mailbox.
  void CountIn(const InboundCall& call);
  void CountOut(const InboundCall& call);
  void Compact();
  size_t PlaceForClient() const;

  std::vector<Entry, Recycler<Entry>> entries_;  // Takes no memory while the mailbox is empty.
  size_t taken_ = 0;                             // The first `taken_` entries are gone already.
  // The number of waiting calls with each claim. Null if there are none.
  std::unique_ptr<absl::flat_hash_map<Id128, size_t>> by_claim_;
  mutable size_t last_match_ = 0;  // The index at which Contains() has found a call last time.
  size_t calls_of_clients_ = 0;
  absl::Time first_deadline_ = absl::InfiniteFuture();
  TableSet waking_ = 0;  // The parts that have an entry.
};

}  // namespace troupe
