#include "troupe/runtime/cut_short.h"

#include "troupe/runtime/fail.h"

namespace troupe::internal {
namespace {

struct Cuts {
  int depth = 0;  // A coroutine takes those for which it waits with it.
  bool is_to_report = false;
};
constinit thread_local Cuts cuts;

}  // namespace

CutShort::CutShort() {
  // Outside of a group, troupe ends the whole work, or a race drops its loser on purpose.
  if (cuts.depth++ == 0) cuts.is_to_report = static_cast<bool>(TaskGroup::Current());
}

CutShort::~CutShort() {
  if (--cuts.depth == 0) cuts.is_to_report = false;
}

void CutShort::Report(const TaskGroup& group) {
  if (!std::exchange(cuts.is_to_report, false)) return;
  (void)group.Add(AsBug(Failed(std::string(kCutShort))));
}

}  // namespace troupe::internal
