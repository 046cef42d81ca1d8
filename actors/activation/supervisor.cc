#include "troupe/actors/activation/supervisor.h"
#include "troupe/runtime/backoff.h"

#include <algorithm>

namespace troupe {
namespace {

constexpr size_t kErrorBytesMax = 512;  // The error is sent with every refused call.

}  // namespace

void Supervisor::OnFailure(absl::Time now, Random& random, const std::string& error) {
  std::erase_if(failures_, [&](absl::Time at) { return at + rules_.window <= now; });
  failures_.push_back(now);
  if (on_trial_ || failures_.size() > rules_.failures_max) return Suspend(now, error);
  last_error_ = error.substr(0, kErrorBytesMax);
  const Backoff backoff{rules_.pause_min, rules_.pause_max};
  not_before_ = now + backoff.Doubled(failures_.size() - 1) * (0.5 + random.Unit());
}

void Supervisor::Suspend(absl::Time now, const std::string& error) {
  last_error_ = error.substr(0, kErrorBytesMax);
  suspended_until_ = not_before_ = now + rules_.suspended_for;
  on_trial_ = true;
  awaits_newer_ = false;
  failures_.clear();
}

void Supervisor::AwaitNewerProgram(absl::Time now, const std::string& why) {
  last_error_ = why.substr(0, kErrorBytesMax);
  suspended_until_ = not_before_ = now + kAwaitsNewerFor;
  awaits_newer_ = true;
}

void Supervisor::Release() {
  failures_.clear();
  on_trial_ = false;
  not_before_ = suspended_until_ = absl::InfinitePast();
}

bool Supervisor::Forgettable(absl::Time now) const {
  return !on_trial_ && now >= not_before_ &&
         std::all_of(failures_.begin(), failures_.end(),
                     [&](absl::Time at) { return at + rules_.window <= now; });
}

}  // namespace troupe
