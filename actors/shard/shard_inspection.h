// Inspect(): answers an InspectRequest (inspect.capnp) from the store of a shard, and reads from
// the disk what the answer needs.
//
// Used on the shard's event loop.
#pragma once

#include "troupe/actors/calls/call.h"

namespace troupe {

class ServingShard;

void Inspect(ServingShard& shard, kj::Own<InboundCall> call);

}  // namespace troupe
