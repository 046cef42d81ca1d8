// Linearizability: checks whether the answers of one actor can be explained by some order in which
// the calls ran one after another, each between its invocation and its return. A model defines what
// each call does.
//
// Not thread-safe. The search gives up after `steps_max` attempts or `states_max` remembered
// states, and then proves nothing. An operation with an unknown outcome may take effect at any time
// after its invocation, or never.
// Sources: Wing and Gong, "Testing and Verifying Concurrent Objects", 1993; Lowe, "Testing for
// Linearizability", 2017 (with a memory of the states that were tried).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "troupe/storm/history.h"

namespace troupe::sim {

enum class Model : uint8_t {
  // A whole number, 0 at first. add(by) adds `by` and returns the new value. get() returns the
  // value. bump(by) adds `by` and returns nothing. erase() sets the value to 0 and returns nothing.
  kCounter,
  kRegister,  // A text, "" at first. read(); write(v); cas(expected, v) returns true or false.
  // A list, empty at first. append(x) returns nothing or the new length. list() returns all items,
  // joined by commas.
  kList,
  // A queue, empty at first. push(x) adds an item. pop() removes and returns the oldest item, or
  // returns "" if there is none.
  kQueue,
};

struct LinearizabilityLimits {
  uint64_t steps_max = 50'000'000;  // This many steps take about ten seconds.
  size_t states_max = 4'000'000;    // This many states take about 200 MB.
};

enum class Verdict : uint8_t { kLinearizable, kViolation, kGaveUp };

struct Judgement {
  Verdict verdict = Verdict::kLinearizable;
  // For a violation: the first return after which no valid order exists, the longest valid order
  // found up to that return, and the operations that could come next but do not fit. For a search
  // that gave up: the number of steps.
  std::string explanation;
  uint64_t steps = 0;
};

// Checks the operations on one object. They may be given in any order. If the model cannot read an
// operation (an unknown call, or no number where one is needed), the result is a violation, and the
// explanation says so.
Judgement Judge(Model model, const std::vector<Operation>& operations,
                const LinearizabilityLimits& limits = {});
// Checks every object of the history. Returns the first violation. If there is none, returns the
// first search that gave up, if any.
Judgement Judge(Model model, const History& history, const LinearizabilityLimits& limits = {});

}  // namespace troupe::sim
