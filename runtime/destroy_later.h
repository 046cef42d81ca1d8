// DestroyLater: destroys objects in a later turn of the event loop.
//
// An object must not be destroyed while one of its own functions runs, and KJ cannot destroy a
// promise that is running.
#pragma once

#include <utility>

#include "kj/async.h"
#include "kj/common.h"
#include "kj/function.h"

namespace troupe {

// Destroys `what` in a later turn of the event loop, or when `tasks` is destroyed, if that comes
// first.
template <typename... T>
void DestroyLater(kj::TaskSet& tasks, T... what) {
  tasks.add(kj::evalLater([... what = kj::mv(what)] {}));
}

}  // namespace troupe
