// What a process does for *strangers*: unauthenticated peers, which have not proved yet who they
// are.
//
// Whatever a stranger can make expensive, such as a TLS handshake or the check of a signature, runs
// outside the event loops, within one budget for the whole machine (stranger_queue.h). Call these
// functions on the loop of `host`.
#pragma once

#include <string_view>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/runtime/host.h"

namespace troupe {

// Runs `check` for a peer of the public port, on another thread. `check` returns whether the peer
// has proved itself, and then its time does not count against the budget. It must own all that it
// uses, because it may still run after the promise is dropped. `peer_address` is a CountedPart().
//
// Resolves to the result of `check`, or rejects with what it threw. Rejects with OVERLOADED if its
// turn has not come within 5 seconds. In the simulator, `check` runs on the loop.
kj::Promise<bool> CheckStranger(Host& host, std::string_view peer_address,
                                kj::Function<bool()> check);

// Like Network::Encrypt() for an accepted connection, but also admits a peer that shows no
// certificate at all. Its name is then empty. The caller sets the time limit.
kj::Promise<Encrypted> EncryptForAnyone(Host& host, kj::Own<kj::AsyncIoStream> stream);

// Returns the log for lines that a peer can cause at will. Of each event, the machine writes three
// lines in ten seconds, with long values cut. The field `not_logged` counts the others.
const Log& StrangerLog(Host& host);

}  // namespace troupe
