// RankEvents: what a node learns about the ranks that it runs.
//
// The functions are called on the compute thread, and only while the object exists.
#pragma once

#include <cstdint>
#include <string>

#include "troupe/compute/teams/team_state.h"

namespace troupe {

class RankEvents {
 public:
  virtual void OnUsesMpi() = 0;  // The process has called MPI_Init(), and needs all other ranks.
  virtual void OnAbsent(std::string why) = 0;  // It has finished without that call.
  virtual void OnUsesCheckpoints() = 0;
  virtual void OnUsesOutput() = 0;
  // The bytes of the rank's machine (team_fence.h). RankThread::OnFenced() is the answer.
  virtual void OnFence(uint32_t rank, std::string bytes) = 0;
  virtual void OnRehearses(uint32_t rank, std::string sums) = 0;
  virtual void OnMayHaveStoppedEarly() = 0;  // It has had notice, and OnFinished() follows.
  // The rank has copied its data for a step, and the bytes should now be stored.
  virtual void OnSave(uint32_t rank, uint64_t step, SharedBytes bytes) = 0;
  virtual void OnFinished(uint32_t rank, std::string result, int exit_code) = 0;
  virtual void OnPartMissing(std::string why) = 0;  // See FetchPart().

  // Each of the following events ends the epoch. `why` names the rank.
  virtual void OnBroken(std::string why) = 0;       // Probably another node has died.
  virtual void OnInterrupted(std::string why) = 0;  // An error that may be temporary.
  virtual void OnKilled(std::string why) = 0;       // The rank's process was killed from outside.
  virtual void OnCrashed(uint32_t rank, std::string why, int exit_code) = 0;
  virtual void OnFault(RankFault fault) = 0;
  virtual void OnFailed(std::string why, int exit_code) = 0;  // An error that ends the team.

 protected:
  ~RankEvents() = default;
};

}  // namespace troupe
