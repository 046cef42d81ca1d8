// Runs a workload through one C++ client of troupe, which routes and retries the calls itself.
#pragma once

#include <string>
#include <vector>

#include "workload.h"

// `method` is Counter.add, DurableCounter.add or DurableCounter.value. Throws if a call fails.
void RunClientLoad(const std::vector<std::string>& nodes, const std::string& method,
                   Workload& workload);
