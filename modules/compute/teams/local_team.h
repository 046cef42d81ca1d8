// LocalTeam: this node's part in one team. Runs the ranks that the team's actor has placed here,
// and tells the actor what they do.
//
// Every node has a LocalTeam for every running team, also if it has no ranks. So somebody tells the
// actor even if all nodes with ranks die. Rules: docs/protocol.md P7. For the compute thread.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "troupe/compute/node/compute_loop.h"
#include "troupe/compute/node/wakeup.h"
#include "troupe/compute/teams/rank_keeper.h"
#include "troupe/compute/teams/saved_parts.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

using TeamFunctions = std::vector<std::pair<std::string, RankCode>>;

class LocalTeam {
 public:
  // `loop`, `functions` and `erasures` must outlive this object. `erasures` owns the erasing of
  // blobs, which may go on after the team has ended.
  LocalTeam(ComputeLoop& loop, const TeamFunctions& functions, kj::TaskSet& erasures,
            std::string name);
  ~LocalTeam();

  // Follows the team's actor. Resolves when the team has ended.
  Task<void> Run();
  void AskActor();  // Makes Run() ask the actor soon.
  void OnMap();
  bool has_ranks() const { return epoch_ != nullptr; }

 private:
  class Epoch;
  // A blob with saved data that this node will erase when the team needs it no more.
  struct OwnPart {
    Id128 team;
    uint32_t epoch;
    uint64_t step;
  };

  NodeNews NewsToSend() const;
  void OnSent(const NodeNews& news);
  absl::Duration NextPause();
  bool has_all_parts() const;  // True if all ranks of this node have stored the next step.
  void OnTeam(TeamState team);
  void TellRanks();
  void StartRanks();
  void Interrupt(std::string why, absl::Duration delay);
  void Fail(std::string why, int exit_code = 1);
  void Warn(std::string what);
  Task<void> DoChore(DiskChore chore);
  Task<void> Store(uint32_t rank, RankPart part, SharedBytes bytes);
  void EraseOldParts();

  ComputeLoop& loop_;
  const TeamFunctions& functions_;
  kj::TaskSet& erasures_;
  const std::string name_;
  std::shared_ptr<const TeamState> team_ = std::make_shared<TeamState>();
  NodeNews news_;                // What the actor may not know yet.
  bool asked_ = false;           // True if AskActor() was called since the last call began.
  uint64_t asked_if_saved_ = 0;  // The number of polls since the last part was stored.
  absl::Time report_at_;         // When the actor may learn of the interruption.
  absl::Time fence_began_;
  absl::Time well_at_ = absl::InfiniteFuture();  // When this node answers the team's fault.
  std::shared_ptr<Epoch> epoch_;                 // Null while no ranks run.
  std::map<Blob, OwnPart> own_parts_;
  size_t storing_ = 0;
  std::string warned_;  // The newest warning.
  TeamDisk disk_{loop_};
  bool disk_is_busy_ = false;
  Wakeup wakeup_;
  Tasks tasks_;
};

}  // namespace troupe
