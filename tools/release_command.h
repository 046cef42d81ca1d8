// `troupe release`: lets a restored cluster run, as the service itself or as a copy
// (docs/guide/backups.md, docs/guide/staging.md).
#pragma once

#include <string>
#include <vector>

#include "troupe/membership/map/restoration.h"

namespace troupe {

int RunReleaseCommand(const std::vector<std::string>& arguments);  // Returns the exit code.

// Says on the standard output what a cluster does from its release on.
void PrintReleased(const Restoration& released);

}  // namespace troupe
