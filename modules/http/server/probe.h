// Probe: asks the node that runs on this machine whether it works. Container engines and
// Kubernetes use this as a health check.
#pragma once

#include <string>

#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

// Sends GET /`page` to the node that listens on `listen`, with the certificates of `host`, if it
// has any. Resolves to true if the node answers with status 200 within 5 seconds. Else writes the
// reason to standard error. Never rejects.
kj::Promise<bool> Probe(Host& host, std::string listen, std::string page);

}  // namespace troupe
