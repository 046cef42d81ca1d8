// RunInShard(): runs a method of the framework that is for the shard, and not for an actor or one
// of its parts (activation/framework_methods.h).
//
// Used on the event loop of the shard.
#pragma once

#include "troupe/actors/calls/call.h"

namespace troupe {

class ServingShard;
class ShardWorker;

// The shard has admitted the call, which is answered now or later.
void RunInShard(ServingShard& shard, ShardWorker& worker, kj::Own<InboundCall> call);

}  // namespace troupe
