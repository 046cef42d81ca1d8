// CycleFinder: finds actors that wait for each other, and breaks the deadlock (docs/channels.md
// R8).
//
// If A calls B while B calls A, each call waits in a mailbox for the end of the other's turn. Every
// call names the turns that wait for it, in its chain. So an actor whose turn keeps calls waiting
// asks the actors in their chains which calls wait for *their* turns, and so on. If that leads back
// to its own turn, it has one of these calls refused.
//
// An actor that a transaction has locked waits for the turn that began the transaction. A caller
// that waits or retries for the lock waits for that actor.
//
// The answers come from different moments, yet no false cycle is broken: a call is refused only if
// it still waits for the same turn. Then the turn that waits for it has not ended, so the next call
// of the cycle still waits, too.
//
// Used on one event loop only. Source: Chandy, Misra and Haas, "Distributed Deadlock Detection",
// 1983.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/runtime/task.h"

namespace troupe {

// Returns the error for a call that would wait for ever. `cycle` is such as "A/1 -> B/2 -> A/1".
kj::Exception CallCycle(const std::string& cycle);

// Says who waits for whom while a module has claimed an actor, as a transaction does by its lock.
// It is not replicated, so after a failover only the claim's time limit ends a cycle through the
// claim.
struct ClaimWaits {
  // A caller that was turned away tries again within this time, so it counts as waiting.
  static constexpr absl::Duration kRetriesWithin = absl::Milliseconds(400);
  static constexpr size_t kTurnedAwayMax = 16;

  void NoteTurnedAway(absl::Time now, CallChain chain) {
    if (chain.empty()) return;
    std::erase_if(turned_away,
                  [&](const Caller& old) { return old.chain.back().turn == chain.back().turn; });
    if (turned_away.size() == kTurnedAwayMax) turned_away.erase(turned_away.begin());
    turned_away.push_back({now, std::move(chain)});
  }

  std::optional<uint64_t> claimant;  // The turn that holds the claim, unless a client does.
  struct Caller {
    absl::Time at;
    CallChain chain;
  };
  std::vector<Caller> turned_away = {};
};

class CycleFinder {
 public:
  explicit CycleFinder(ActorSelf& self) : self_(self), caller_(self.worker.router()) {}
  KJ_DISALLOW_COPY(CycleFinder);

  // The turn that keeps the calls in the mailbox waiting.
  struct Holdup {
    uint64_t turn;          // As in a ChainLink.
    size_t calls;           // How many calls of actors wait.
    bool waits_for_others;  // The turn may wait for an actor.
  };
  // Begins a search if one is due. Must be called again at next_look().
  void Look(absl::Time now, const Holdup& holdup);
  absl::Time next_look() const { return next_; }

  // The data from which an actor answers the questions of a search.
  struct Waits {
    std::optional<uint64_t> turn;  // The turn that it runs now.
    Mailbox& mailbox;
    std::vector<ActorId> claimed;  // Actors that this turn may have claimed.
    const ClaimWaits* claim;       // Null unless the actor is claimed itself.
  };
  // Answers a call of kWaitersMethod, which either asks which calls wait for a turn, or names the
  // one that must be refused.
  static Payload Answer(const Payload& request, absl::Time now, const Waits& waits);

 private:
  // A turn that waits for the call `call`, which waits in the mailbox of turns[at].
  struct WaitingTurn {
    ChainLink link;  // `has_effects` is also set for the turns between this one and the call.
    size_t at = 0;
    uint64_t call = 0;  // 0 if it waits without a call that could be refused.
  };

  Task<void> Search(uint64_t turn);
  kj::Promise<Payload> Break(const std::vector<WaitingTurn>& turns, const WaitingTurn& last);
  kj::Promise<Payload> Ask(const ActorId& actor, capnp::MessageBuilder& request);

  ActorSelf& self_;
  Router::Caller caller_;  // The questions must not wait behind the actor's own calls.
  Holdup seen_ = {};
  absl::Duration pause_;  // Between two searches. It grows while the same calls wait.
  absl::Time next_ = absl::InfiniteFuture();
  absl::Time not_before_ = absl::InfinitePast();
  bool searching_ = false;
  std::optional<Task<void>> search_;
};

}  // namespace troupe
