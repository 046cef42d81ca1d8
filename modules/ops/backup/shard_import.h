// Import: answers the requests of `troupe restore` (export.capnp) for one shard.
//
// Used on the event loop of its worker. Rules: docs/protocol.md P6.33.
#pragma once

#include "troupe/actors/node/local_shard.h"
#include "troupe/actors/node/worker_self.h"
#include "troupe/rpc/status.h"

namespace troupe {

void Import(const WorkerSelf& self, LocalShard& shard, kj::Own<InboundCall>& call);

}  // namespace troupe
