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

  // Returns true if Rehearse() must precede the Save() of this step.
  bool RehearsesAt(uint64_t step) const {
    return host_.rehearses && last_step_ && step > *last_step_;
  }
  // At the first time, asks for a restart, and never returns. After that restart, throws unless the
  // step is the same again.
  void Rehearse(uint64_t step, std::vector<Fingerprint> pieces);

  bool uses_output = false;  // Only MPIX_Save() can save a step then.

 private:
  bool RepeatsRestored(uint64_t step, std::span<const ConstBytes> pieces);

  RankHost& host_;
  std::optional<uint64_t> last_step_;  // The newest step that this rank has saved.
};

}  // namespace troupe
