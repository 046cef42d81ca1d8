// Verdict: what has come of one plan. It has no pointers, because a child process writes it into
// shared memory, where it outlasts a crash.
#pragma once

#include <algorithm>
#include <string_view>

#include "troupe/testing/search/plan.h"
#include "troupe/testing/search/stack.h"

namespace troupe::testing {

// Earlier kinds say more about the cause.
enum class Finding : uint8_t { kCrash, kNoticed, kDifference, kCondition, kAtEnd, kNone };

// A text that drops its older half when it is full.
class FixedText {
 public:
  void Append(std::string_view text) {
    text = text.substr(0, kHalf);
    if (size_ + text.size() > 2 * kHalf)
      size_ = std::copy(bytes_ + kHalf, bytes_ + size_, bytes_) - bytes_;
    size_ += text.copy(bytes_ + size_, text.size());
  }
  void Set(std::string_view text) {
    size_ = 0;
    Append(text);
  }
  std::string str() const { return {bytes_, size_}; }

 private:
  static constexpr size_t kHalf = 16 << 10;
  size_t size_ = 0;
  char bytes_[2 * kHalf];
};

struct Verdict {
  Finding finding = Finding::kNone;
  FixedText what;
  Stack stack;       // Of a crash.
  FixedText story;   // Each line begins with the seconds since `start`.
  FixedText faults;  // The lines of the story that tell of faults, even those that it has dropped.
  absl::Time start;
  absl::Duration story_end = absl::InfiniteDuration();  // Later lines do not matter.
  size_t steps_begun = 0;
  FixedText methods_not_run;  // One in each line.
  FixedText errors;           // A line for each action that has failed: its name, a tab, the error.
  // By Step::number.
  std::array<Choices, kPlanStepsMax> choices = {};
  std::array<bool, kPlanStepsMax> succeeded = {};
};

inline bool IsAllowed(const Script& script, std::string_view finding) {
  return std::ranges::any_of(script.allowed,
                             [&](auto& text) { return finding.find(text) != finding.npos; });
}

}  // namespace troupe::testing
