// Checkpoints: saves and restores the steps of one rank. Rank::Save() in rank.h has the rules.
//
// Errors: RankError.
#pragma once

#include "troupe/compute/ranks/messenger.h"

namespace troupe {

class Checkpoints {
 public:
  Checkpoints(RankHost& host, Messenger& messenger)
      : host_(host), messenger_(messenger), last_step_(host.restored_step) {}

  void Save(uint64_t step, std::span<const Input> data);
  std::optional<uint64_t> Restore(std::span<const RestoreTarget> data);

  bool has_named_files = false;  // Only MPIX_Save() can save a step then.

 private:
  bool RepeatsRestored(uint64_t step, std::span<const ConstBytes> pieces);

  RankHost& host_;
  Messenger& messenger_;
  std::optional<uint64_t> last_step_;  // The newest step that this rank has saved.
};

}  // namespace troupe
