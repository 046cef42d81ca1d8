// Stack: the frames of a child process that has crashed.
//
// The child is a fork, so its code has the same addresses as that of its parent. It only notes the
// addresses, and the parent looks them up, with memory that no bug has damaged.
#pragma once

#include <array>
#include <string>

namespace troupe::testing {

class Stack {
 public:
  // Call Prepare() before the crash, and Capture() in the signal handler, with the address to which
  // the handler returns.
  static void Prepare();
  void Capture(void* handler_return);

  // Returns a line for each function, from the crash up to the actor's method. It names files and
  // lines if the program has debug information and addr2line is installed. Empty without Capture().
  std::string Describe() const;

 private:
  std::array<void*, 48> frames_ = {};
  void* handler_return_ = nullptr;
};

}  // namespace troupe::testing
