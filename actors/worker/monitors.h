// AnswerMonitor(): answers an HTTP caller without a certificate on a node that requires one. With
// or without TLS, such a caller learns only whether the node runs (/health), whether it serves
// (/ready), and how to connect for anything else.
#pragma once

#include "kj/async-io.h"
#include "kj/function.h"
#include "kj/timer.h"

namespace troupe {

// Answers one request and closes the connection, within 5 seconds. Rejects if the peer has asked
// for anything but /health or /ready.
kj::Promise<void> AnswerMonitor(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                                kj::Function<kj::Promise<bool>()> is_ready);

}  // namespace troupe
