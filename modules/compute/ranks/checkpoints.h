// Checkpoints: saves and restores the steps of one rank. Rank::Save() in rank.h has the rules.
//
// Errors: RankError.
#pragma once

#include "troupe/compute/ranks/rank_host.h"

namespace troupe {

inline constexpr char kAdviceAfterRehearsal[] =
    "; the checkpoint lacks something, such as a variable, a buffer, or a message in flight";

class Checkpoints {
 public:
  // A named piece of a step, for rehearsals.
  struct Fingerprint {
    std::string name;
    uint64_t sum;
  };

  explicit Checkpoints(RankHost& host) : host_(host), last_step_(host.restored_step) {}

  void Save(uint64_t step, std::span<const Input> data);
  std::optional<uint64_t> Restore(std::span<const RestoreTarget> data);
  // Waits until all ranks have saved the newest step of this rank, and returns that step.
  std::optional<uint64_t> AwaitLastStep();

  // Returns true if the rank must call Rehearse() and GoBack() in place of the Save() of this step.
  bool RehearsesAt(uint64_t step) const {
    return host_.rehearses && last_step_ && step > *last_step_;
  }
  // Returns the sums for GoBack(). In the replay, throws unless they are those of the first time.
  std::string Rehearse(uint64_t step, std::vector<Fingerprint> pieces) const;
  // Waits for the restart that comes when all ranks have called this.
  [[noreturn]] void GoBack(uint64_t step, const std::string& sums);

  bool uses_output = false;  // Only MPIX_Save() can save a step then.

 private:
  bool RepeatsRestored(uint64_t step, std::span<const ConstBytes> pieces);

  RankHost& host_;
  std::optional<uint64_t> last_step_;  // The newest step that this rank has saved.
};

}  // namespace troupe
