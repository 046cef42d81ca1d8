// Traders: test actors that use Tell(), transactions, topics, watches and more at the same time,
// and clients that check the results.
//
// The seed chooses some of the following kinds of work, and how much of each. All kinds use the
// same few actors, so that they affect each other.
// - payments: calls made with Tell(), which does not wait for the answer. Each call must arrive
//   once, and all in order (P6.6);
// - deals: transactions over two or three actors. Clients and actors begin them, and some of these
//   clients die. A deal must happen completely or not at all, only once, and nobody may see half of
//   a deal (P6.15). Calls that a deal makes with Tell() may be sent only if the transaction
//   commits;
// - steps and tours: methods that change their actor before and after they wait for another one.
//   All their changes must stay, or none (P6.7, P6.8). A call that comes back to the waiting actor
//   must not run (P6.17);
// - bulletins: items of a topic. Each item must reach every subscriber once, and all subscribers
//   must get the items in the same order (P6.19). Subscribers are actors and observers;
// - watches of actors and nodes: when an actor or node ends, each of its watchers must get exactly
//   one notice. There must be no other notices (P6.16).
#pragma once

#include "troupe/storm/workload.h"

namespace troupe::sim {

// Which kinds of work the traders of a run do, and how much of each. The seed decides this.
struct TradeMix {
  explicit TradeMix(const WorkloadPlan& plan);

  // The share of each kind of work. The shares add up to 1.
  double payments = 0, deals = 0, steps = 0, bulletins = 0, watches = 0;
  absl::Duration pause;       // Average pause between two calls of one client loop.
  absl::Duration hold_limit;  // Time limit of a transaction's locks.
  ActorTypeOptions options;
};

// Hosts the traders, and returns their workload.
Workload::Maker HostTraders(const WorkloadPlan& plan, Registry& registry);

}  // namespace troupe::sim
