// ReserveSignalStack: gives the calling thread a second stack, on which the crash handler can run
// after a stack overflow. Every thread that runs a user's code calls it.
#pragma once

namespace troupe {

void ReserveSignalStack();

}  // namespace troupe
