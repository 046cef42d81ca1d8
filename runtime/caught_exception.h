// For `catch (...)` blocks, which unlike kj::runCatchingExceptions() cost nothing without an error.
#pragma once

#include "kj/exception.h"

namespace troupe::internal {

[[gnu::cold]] kj::Exception CaughtException();
[[gnu::cold]] void LogCaughtException();

}  // namespace troupe::internal
