#include "troupe/runtime/invariant.h"

#include <atomic>
#include <cstdlib>

#include "absl/strings/str_join.h"
#include "troupe/runtime/thread_owner.h"

namespace troupe {

namespace {

constinit std::atomic<bool> an_invariant_is_broken = false;

}  // namespace

bool AnInvariantIsBroken() { return an_invariant_is_broken; }

void internal::AbortForInvariant(const char* file, int line, const char* condition,
                                 const char* names, std::initializer_list<std::string> values) {
  an_invariant_is_broken = true;
  const std::string shown =
      values.size() == 0 ? "" : absl::StrCat(names, " = ", absl::StrJoin(values, ", "));
  ThreadOwner::CurrentLog().Error(
      "an invariant is broken, so the process ends; this is a bug in troupe",
      {{"at", absl::StrCat(file, ":", line)}, {"condition", condition}, {"values", shown}});
  std::abort();
}

}  // namespace troupe
