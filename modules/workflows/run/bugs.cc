#include "troupe/workflows/run/bugs.h"

#include <optional>
#include <ranges>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/cut_short.h"
#include "troupe/runtime/fail.h"

namespace troupe::workflows {

// An offload keeps its idempotency key, so it may always run again.
void StepBugs::Add(uint32_t number, const Step& step, uint32_t input, const kj::Exception& bug) {
  const bool may_repeat =
      step.kind == Step::Kind::EFFECT || (step.kind == Step::Kind::CALL && MayCallAgain(bug));
  by_step_.emplace(number, Bug{step.name, Words(bug), input, may_repeat});
}

void StepBugs::OnSeen(uint32_t number, uint32_t steps) {
  if (const auto found = by_step_.find(number); found != by_step_.end())
    found->second.seen_after = steps;
}

// An exception does not say which step it comes from, so the next two go by its words. A prefix is
// added to those of an error that nobody has awaited.
kj::Exception StepBugs::Explain(const kj::Exception& bug) const {
  const std::string words = Words(bug);
  for (const auto& [number, known] : std::views::reverse(by_step_)) {
    if (!words.ends_with(known.words)) continue;
    return AsBug(Failed(absl::StrCat(
        "it has not caught a bug of the ", known.step,
        known.may_repeat ? "" : ", which has had an effect and is not repeated", ": ", words)));
  }
  if (words.ends_with(kCutShort)) return AsBug(Failed(std::string(kCutShort)));
  return AsBug(Failed("its code has thrown an exception that is no troupe::Error: " + words));
}

// If steps have been stored since the code saw a bug, it has probably caught that one, and a replay
// without it would differ. But those steps may also belong to another task, so the last such bug is
// worth a try if there is no other.
Repeats StepBugs::ToRepeat(const kj::Exception& bug, uint32_t stored_steps) const {
  const std::string words = Words(bug);
  Repeats recent, older;
  for (const auto& [number, known] : by_step_) {
    if (!words.ends_with(known.words)) continue;
    if (known.seen_after < stored_steps) older.clear();
    if (known.may_repeat) (known.seen_after < stored_steps ? older : recent)[number] = known.input;
  }
  return recent.empty() ? older : recent;
}

}  // namespace troupe::workflows
