// The seal of a node's RecordStore: a random token that is kept both in the store and in the data
// directory beside it. Both tokens must be equal.
//
// A node that comes back with its storage id counts as in sync for the shards for which it was in
// sync before (docs/protocol.md P3.18). If its records had been removed or replaced meanwhile, the
// node would claim to have data that it does not have. All functions run on the control loop.
#pragma once

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/runtime/host.h"

namespace troupe {

// Checks that the record store and the data directory contain the same token. Must be called before
// the node registers. Returns FailedPrecondition if the records do not belong to this data
// directory, or if the program cannot read them. The message then says what to do. Returns DataLoss
// or Unavailable if the records cannot be read. Blocks while the store is opened.
absl::Status CheckSeal(Machine& machine);

// Writes the same random token to the record store and to the data directory, if they do not have
// one yet. Must be called before the node acknowledges any change that is in the store. The machine
// must have a record store.
kj::Promise<void> Seal(Machine& machine);

}  // namespace troupe
