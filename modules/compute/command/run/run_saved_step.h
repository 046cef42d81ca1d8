// SavedStepWatch: tells `troupe run` whether the newest checkpoint (saved step) of the program's
// ranks is certain to be fully replicated.
//
// The nodes replace lost replicas in the background, and the launcher cannot see when they are
// done. But a step that the ranks began to store after the last death has never lost a replica.
//
// Pure; not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "troupe/compute/team.h"

namespace troupe {

class SavedStepWatch {
 public:
  // Call this for each status. `deaths` is the number of nodes that had died when the launcher
  // asked for the status.
  void OnStatus(const TeamStatus& status, size_t deaths) {
    if (std::exchange(deaths_, deaths) != deaths) {
      restarts_at_death_ = restarts_;
      steps_since_death_ = 0;
    } else if (status.saved_step != step_) {
      ++steps_since_death_;
    }
    step_ = status.saved_step;
    restarts_ = status.restarts;
    restored_ = status.saved_step == status.restored_step;
  }

  // Returns true if the team's newest checkpoint (its saved step) surely has all its replicas, or
  // if there is no checkpoint. `deaths` is the number of nodes that have died so far.
  bool HasAllReplicas(size_t deaths) const {
    if (deaths != deaths_) return false;
    if (!step_) return true;
    if (restored_) return false;
    // A checkpoint is fully replicated if the ranks began to save it after the last death of a
    // node. If the team has restarted since that death, this holds for every new checkpoint. But
    // the death of a node without ranks causes no restart. In that case, wait for two new
    // checkpoints, because the first one may have been begun before the death.
    return deaths == 0 || restarts_ > restarts_at_death_ || steps_since_death_ >= 2;
  }

 private:
  size_t deaths_ = 0;
  std::optional<uint64_t> step_;
  int restarts_ = 0;
  bool restored_ = false;  // True if the team has saved no step since its last restart.
  int restarts_at_death_ = 0;
  uint64_t steps_since_death_ = 0;
};

}  // namespace troupe
