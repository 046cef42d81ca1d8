// Bugs of simulated actors. An actor calls these functions where a real one would crash or block.
// SimCrash() and SimBlock() throw if no actor's code is running on a simulated machine.
#pragma once

#include <string_view>

#include "absl/time/time.h"
#include "kj/async.h"

namespace troupe {

class Host;
class Machine;

// Crashes the process, as the fatal signal `cause` would. The function returns, but nothing that
// the process does afterwards has an effect. Its disk stays.
void SimCrash(std::string_view cause = "SIGSEGV");

// Crashes the process as malloc() does when it finds the heap damaged. `thread` is the loop of the
// simulated `machine` on which that happens. An actor's code may be running or not.
void SimCrashInAllocator(Machine& machine, Host& thread);

// Blocks the event loop for `time`, as if the calling code computed. Wait for the promise at once.
kj::Promise<void> SimBlock(absl::Duration time);

}  // namespace troupe
