// Moves the parts of saved steps from blobs to a team's save_dir, and from both to the ranks.
// Publishes the output of a team that has finished.
#pragma once

#include <functional>
#include <string>

#include "troupe/compute/node/compute_loop.h"
#include "troupe/compute/output/epoch_dir.h"
#include "troupe/compute/teams/team_state.h"
#include "troupe/runtime/blocking_thread.h"

namespace troupe {

// Blocks `thread`, to which `blobs` must belong. The team must have a saved step. While the part is
// missing, this calls `on_missing` a few times a second, for RankEvents::OnPartMissing(). If it
// throws an error that MayBeTemporary(), the team should start again, and otherwise it should fail.
SharedBytes FetchPart(BlockingThread& thread, Blobs blobs, const TeamState& team, uint32_t rank,
                      const std::function<void(std::string why)>& on_missing);

// Throws FAILED if the team names a directory that this node does not share.
EpochDir OutputOf(const TeamState& team, uint32_t epoch);

// Does the chores of one team, one at a time and on a thread of its own. For the compute thread.
class TeamDisk {
 public:
  explicit TeamDisk(ComputeLoop& loop) : loop_(loop) {}

  // Returns the chore with its outcome. Rejects if the disk fails or hangs.
  Task<DiskChore> Do(std::shared_ptr<const TeamState> team, DiskChore chore);

 private:
  struct Attempt;
  kj::Own<ThreadHandle> Start(std::shared_ptr<const TeamState> team, DiskChore chore,
                              std::weak_ptr<Attempt> attempt);

  ComputeLoop& loop_;
  std::shared_ptr<Attempt> attempt_;  // The newest one.
};

}  // namespace troupe
