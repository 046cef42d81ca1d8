// StartFiber: simulates a blocking thread (blocking_thread.h) by a fiber on the world's event loop.
//
// The fiber runs until it waits, and takes no virtual time meanwhile.
#pragma once

#include <memory>

#include "troupe/runtime/blocking_thread.h"
#include "troupe/sim/sim_machine.h"

namespace troupe::internal {

// `host` becomes the Host of the thread, and must outlive the handle and the thread's inbox.
kj::Own<ThreadHandle> StartFiber(SimHost& host, ThreadBody body);

}  // namespace troupe::internal
