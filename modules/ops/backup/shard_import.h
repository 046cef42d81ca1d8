// Import: answers the requests of `troupe restore` (export.capnp) for one shard.
//
// Used on the event loop of its worker. Rules: modules/ops/README.md P6.33.
#pragma once

#include "absl/time/time.h"
#include "troupe/actors/shard/serving_shard.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/rpc/status.h"

namespace troupe {

void Import(const WorkerSelf& self, ServingShard& shard, kj::Own<InboundCall>& call);

// The row in which each shard keeps when the last backup was made. It is replicated and on disk
// like an actor, so the time outlives the nodes. Backups leave it out.
const ActorId& RowOfLastBackup();
// Returns that time, or the Unix epoch if this replica knows of no backup.
absl::Time LastBackupOf(const ActorStore& store);

}  // namespace troupe
