// AnswerLookup(): answers a LookupRequest (queries.capnp) from the entries that one shard stores.
//
// Used on the worker's event loop.
#pragma once

#include "troupe/queries/shard/kept_indexes.h"

namespace troupe {

// Throws if the request is malformed. Otherwise it answers the call, or takes it.
void AnswerLookup(WorkerSelf& self, KeptIndexes& indexes, ServingShard& shard,
                  kj::Own<InboundCall>& call);

}  // namespace troupe
