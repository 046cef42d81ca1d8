// Finds the statements with co_await of which g++ runs the wrong parts, or runs them in the wrong
// order. We have seen these faults in all versions from 12 to 15.
//
// g++ first makes every temporary object of such a statement and waits for every co_await, and only
// then evaluates the rest. So `co_return c ? co_await a.Pay() : co_await b.Pay();` pays twice, and
// `co_await Greet(p ? p->Name() : "")` follows a null pointer. The generated code does not show
// what was meant, so this check reads the source. It allows only the forms that tests/forms.cc has
// proved.
#pragma once

#include <string_view>
#include <vector>

#include "finding.h"

namespace troupe::await_check {

std::vector<Finding> CheckStatements(std::string_view source);

}  // namespace troupe::await_check
