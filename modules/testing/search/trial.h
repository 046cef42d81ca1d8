// Trial: judges a plan in a child process. So a crash or an endless loop is a finding like any
// other, and each plan begins with the same statics.
#pragma once

#include <sys/types.h>

#include "troupe/testing/search/verdict.h"

namespace troupe::testing {

class Trial {
 public:
  enum class Output : uint8_t { kShown, kDropped };
  Trial(const Script& script, Plan plan, Output output);
  ~Trial();  // Ends the child.
  KJ_DISALLOW_COPY(Trial);

  const Plan& plan() const { return plan_; }
  const Verdict& verdict();  // Waits for the child.

  static void NoteProgress();  // In the child: virtual time still passes.

 private:
  struct Shared;
  [[noreturn]] void BeChild(const Script& script, Output output) noexcept;
  static void OnSignal(int number);

  static Shared* of_child_;  // For the signal handler. Null in the parent.
  const Plan plan_;
  Shared* shared_;
  pid_t child_ = 0;
};

}  // namespace troupe::testing
