// OpenWorkflow: a workflow that has not ended, as its actor lists it.
#pragma once

#include <string>
#include <vector>

#include "troupe/actors/client.h"

namespace troupe::testing {

struct OpenWorkflow {
  // Such as `Shop.order "1" of Shop/berlin: waits for ...`.
  std::string ToString() const { return method + " \"" + id + "\" of " + actor + ": " + detail; }

  std::string actor, id, method;
  std::string detail;  // What it waits for, or why it is stuck.
  bool stuck = false;
  bool has_due_time = false;  // It sleeps, waits with a limit, or will retry something.
  bool only_signals = false;  // Nothing but a signal can wake it.
};

// Returns none if the actor's permissions or interceptors refuse to list them.
Task<std::vector<OpenWorkflow>> AskForOpenWorkflows(Client& client, ActorId actor,
                                                    std::string actor_name);

}  // namespace troupe::testing
