// ServiceBudget: how many connections an event loop may have open to services outside the cluster.
//
// Each event loop has one. A worker sets it when it starts, from its node's file descriptors
// (actors/worker/file_budget.h), so that slow services leave enough of them to the cluster.
#pragma once

#include <cstddef>

#include "troupe/runtime/host.h"

namespace troupe {

struct ServiceBudget {
  static ServiceBudget& Of(Host& host) { return host.services().Get<ServiceBudget>(host); }
  explicit ServiceBudget(Host&) {}

  size_t connections = 16384;  // One service gets a quarter of them.
};

}  // namespace troupe
