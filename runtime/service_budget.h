// ServiceBudget: which services outside the cluster an event loop may reach, and with how many
// connections.
//
// Each event loop has one. A worker sets the number when it starts, from its node's file
// descriptors (actors/worker/file_budget.h), so that slow services leave enough of them to the
// cluster. The workers and the control loop of a node set `copy` from each cluster map.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/runtime/host.h"

namespace troupe {

struct ServiceBudget {
  static ServiceBudget& Of(Host& host) { return host.services().Get<ServiceBudget>(host); }
  explicit ServiceBudget(Host&) {}

  size_t connections = 16384;  // One service gets a quarter of them.

  // The limits of a cluster that was restored as a copy (docs/guide/staging.md).
  struct Copy {
    // The cluster's time of the restore. Requests and offloads that were recorded before it belong
    // to the original, and are never sent.
    absl::Time since = absl::InfiniteFuture();
    std::vector<std::string> hosts = {};  // All that may be reached: HOST or HOST:PORT, lower case.
    // True until `troupe release` says whether the cluster is a copy. It reaches no host meanwhile.
    bool is_held = false;
  };
  std::optional<Copy> copy;  // Not set in the service itself.
};

}  // namespace troupe
