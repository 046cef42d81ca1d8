// Reads the code that g++ has made of troupe's coroutines, and finds the objects that it destroys
// twice.
//
// g++ 12 moves each temporary object of a statement with co_await into the coroutine's frame, also
// one that should be made in its final place: a lambda's capture, a member of a struct in braces,
// or the value of `?:`. It then copies the object's bytes to that place, and destroys both (GCC
// bugs 99576 and 101976). Whether a statement has such an object depends on types, conversions and
// default arguments, so only the compiler's own output can tell.
#pragma once

#include <istream>
#include <set>
#include <string>
#include <vector>

#include "finding.h"

namespace troupe::await_check {

struct Location {
  std::string file;
  int line = 0;
  int column = 0;
};

// A line of the dump.
struct Instruction {
  std::string text;  // Without locations.
  std::vector<Location> locations;
};

struct Coroutine {
  std::string file;
  std::set<int> lines;  // Those of `file` that its code comes from. Never empty.
  int last_line = 0;
  std::vector<Finding> findings;
  std::vector<Instruction> code;  // The function that resumes it.
};

// `dump` is the output of -fdump-tree-coro-early-expand-ifns-lineno-blocks-details. Returns the
// coroutines that return a troupe::Task.
std::vector<Coroutine> ReadCoroutines(std::istream& dump);

}  // namespace troupe::await_check
