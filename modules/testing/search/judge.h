// Judge(): runs a plan, and compares that run with a twin.
//
// The simulation is deterministic, so the twin does exactly the same, although its actors get a
// loaded object before each turn, the real clock is years behind, and statics have been used
// before. If an actor does something else, further runs show which of these is the cause.
#pragma once

#include "troupe/testing/search/verdict.h"

namespace troupe::testing {

void Judge(const Script& script, const Plan& plan, Verdict& verdict);

}  // namespace troupe::testing
