// Says how the step of a replay differs from the one in the history. Pure.
#pragma once

#include <string>

#include "troupe/workflows/run/history.h"

namespace troupe::workflows {

// Returns what follows "and is now" in the error: the name of `made`, or if `known` has that name,
// too, the part that differs, as in "that with other arguments".
std::string DescribeInstead(const Step& known, const Step& made);

}  // namespace troupe::workflows
