// AnswerRepair(): lists, retries and ends the paused runs and dead letters of one shard, for an
// operator (repair.capnp).
//
// Used on the event loop of the shard.
#pragma once

#include "troupe/actors/calls/call.h"

namespace troupe {

class ServingShard;

// Returns the results of kRepairMethod. The caller must hold them back until the shard's next batch
// is safe. Throws kj::Exception if `request` is malformed.
Payload AnswerRepair(ServingShard& shard, absl::Time now, const Payload& request);

}  // namespace troupe
