// WatchCall(): lets a test see the end of a call without awaiting it.
//
// troupe counts an error as awaited once it is taken out of its promise (runtime/task_group.h).
// The functions of KJ that run as soon as a promise ends, such as fork(), all take it out. With
// these, the error of a call that an actor never awaits would be lost in a test, but not on a node.
//
// Used on one event loop only.
#pragma once

#include <memory>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/rpc/payload.h"

namespace troupe::testing {

// The call goes on as long as one of the two promises exists.
struct WatchedCall {
  kj::Promise<Payload> result;  // Stands for the promise of the call.
  kj::Promise<void> ended;      // Resolves when the call has its outcome, even if that is an error.
};

// Keeps `until_end` as long as the call goes on. Calls `on_error` when an error is taken from
// `result`.
WatchedCall WatchCall(kj::Promise<Payload> call, std::shared_ptr<void> until_end,
                      kj::Function<void(const kj::Exception&)> on_error);

}  // namespace troupe::testing
