// What a node with certificates tells HTTP callers that have none, with or without TLS: whether it
// runs (/health), whether it serves (/ready), and how to connect for anything else.
#pragma once

#include "kj/async-io.h"
#include "kj/function.h"
#include "kj/timer.h"

namespace troupe {

// Answers one request and closes the connection, within 5 seconds. Rejects if the peer has wanted
// more than a monitor may know.
kj::Promise<void> AnswerMonitor(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                                kj::Function<kj::Promise<bool>()> is_ready);

}  // namespace troupe
