// Connection: a client of the cluster, for the commands of `troupe` that call nodes.
#pragma once

#include "kj/memory.h"
#include "operator_command.h"
#include "troupe/actors/client.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {

struct Connection {
  // Connects and gets the cluster map. Throws kj::Exception if no node can be reached. `metadata`
  // is sent with each call.
  explicit Connection(const ClusterAccess& cluster, CallMetadata metadata = {});

  kj::WaitScope& wait_scope() { return machine->wait_scope(); }
  // Asks the nodes in turn, until one answers. Throws FAILED if the change is refused.
  void ChangeMemo(const ClusterAccess& cluster, SetMemo change);

  kj::Own<UvMachine> machine;
  Client client;
  // What to add to a short time limit, so that links through a slow tunnel come up within it.
  absl::Duration link_time;
};

}  // namespace troupe
