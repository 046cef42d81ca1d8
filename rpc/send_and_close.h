// SendAndClose(): sends a last answer, and closes the connection without losing it.
#pragma once

#include <string>

#include "kj/async-io.h"
#include "kj/timer.h"

namespace troupe {

// Sends the last answer of a connection. Then ignores what still arrives until the other side
// closes the connection, for at most 5 seconds. If this side closed it earlier, the answer could be
// lost.
kj::Promise<void> SendAndClose(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                               std::string text);

}  // namespace troupe
