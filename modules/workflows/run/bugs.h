// StepBugs: the bugs with which the calls and offloads of one workflow have ended. If the workflow
// is stuck because it has not caught one, its retry makes that step again (README.md, W13).
//
// Pure. An object serves one replay, and the work that follows it.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "troupe/workflows/run/history.h"

namespace troupe::workflows {

// The steps to make again, each with the number of the input that has its bug.
using Repeats = std::map<uint32_t, uint32_t>;

class StepBugs {
 public:
  // `step` has ended with `bug`, in the input with the number `input`.
  void Add(uint32_t number, const Step& step, uint32_t input, const kj::Exception& bug);
  // The code has got the outcome of this step, after it had made so many steps.
  void OnSeen(uint32_t number, uint32_t steps);

  // Returns the reason why a workflow is stuck whose code has ended with `bug`.
  kj::Exception Explain(const kj::Exception& bug) const;
  // Returns the steps that have caused `bug`, and that may be made again. The history has so many
  // steps.
  Repeats ToRepeat(const kj::Exception& bug, uint32_t stored_steps) const;

 private:
  struct Bug {
    std::string step;
    std::string words;
    uint32_t input;
    bool may_repeat;
    uint32_t seen_after = kNoStep;
  };

  std::map<uint32_t, Bug> by_step_;
};

}  // namespace troupe::workflows
