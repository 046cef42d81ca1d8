// Suspicion: how long a suspected member has to refute the suspicion before it is declared dead.
//
// With only one accuser, the suspected member has a long time, because the accuser's own network
// may be bad. Each further accuser shortens this time, along a logarithm, down to a minimum. Not
// thread-safe; holds at most `confirmations` + 1 names.
// Source: "Lifeguard", local health aware suspicion; timer curve as in memberlist.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"

namespace troupe {

class Suspicion {
 public:
  // The suspect has the time `most` if only `accuser` accuses it. After `confirmations` further
  // accusers the time is down to `least`. If `confirmations` is 0, the time is `least` from the
  // start.
  Suspicion(absl::Time start, absl::Duration least, absl::Duration most, int confirmations,
            std::string_view accuser);

  // Adds another accuser, which makes the deadline earlier. Changes nothing and returns false if
  // this accuser is known already, or if `confirmations` others have confirmed the suspicion.
  bool Confirm(std::string_view accuser);

  absl::Time deadline() const;
  int accusers() const { return static_cast<int>(accusers_.size()); }

  // Moves the deadline by `by`. Time in which this process itself was paused must not count
  // against the suspect.
  void Postpone(absl::Duration by) { start_ += by; }

 private:
  absl::Time start_;
  absl::Duration least_;
  absl::Duration most_;
  size_t confirmations_;
  std::vector<std::string> accusers_;
};

}  // namespace troupe
