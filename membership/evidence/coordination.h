// Coordination: finds out which voter is the coordinator. If this node is the coordinator, proposes
// to replace missing replicas of shards, to spread all replicas evenly over the nodes, and to
// forget nodes that have gone.
//
// PlanRepairs() and PlanBalance() decide which commands to propose. A new replica of a shard is a
// learner until it has caught up. If the coordinator has put a learner on a node that the shard's
// primary cannot reach, the primary's node asks for a learner on a node that it can reach.
//
// Threads: use it only on the control loop. Call Coordinates() only when there is a cluster map.
#pragma once

#include <string>
#include <vector>

#include "kj/async.h"
#include "troupe/membership/evidence/absences.h"
#include "troupe/membership/evidence/evidence_shell.h"
#include "troupe/membership/evidence/seen_voters.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/map/balance.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Coordination {
 public:
  Coordination(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
               RegisterShell& shell, EvidenceShell& evidence);
  KJ_DISALLOW_COPY(Coordination);

  void OnNewMap();
  // Finds out again which voter is the coordinator. Call this when gossip, or the evidence against
  // a node, has changed.
  void UpdateOrder();
  // Finds out again which voter is the coordinator, and whether a majority of the voters is alive.
  // Call this about once a second.
  void Look();

  // Returns true if this node is the coordinator and sees a majority of the voters.
  bool Coordinates();
  // Returns true if the voter seems alive, and is this node or a member that has a link to it.
  bool Reaches(const VoterId& voter) const;
  std::string CoordinatorName() const;  // Empty if the coordinator is not known.
  const SeenVoters& voters() const { return voters_; }

 private:
  void RepairSoon();
  void Repair();
  void KeepLiveVoters(std::vector<Command>& plan);
  absl::Duration WaitForDrainingNodes() const;
  void AvoidOwnSlowDisk(SetPendingVoters& change) const;
  void AskForLearners();
  bool TakeTurnToBalance();
  void LogBalance(const Balance& balance);

  Self& self_;
  ControlLinks& links_;
  MapStore& maps_;
  RegisterShell& shell_;
  EvidenceShell& evidence_;
  SeenVoters voters_;
  Absences absences_;
  // Since when KeepLiveVoters() has delayed a change of the voters.
  absl::Time voters_kept_since_ = absl::InfiniteFuture();
  std::string logged_coordinator_;
  absl::Time balanced_ = absl::InfiniteFuture();  // When the last step of balancing was proposed.
  // When the next step may be proposed. Not set until the plan has such a step.
  absl::Time next_balance_ = absl::InfiniteFuture();
  bool balancing_ = false;  // True if replicas moved at the last look. Only changes are logged.
  Alarm alarm_;             // Rings when it is time to look for missing replicas of shards.
  Tasks tasks_;
};

}  // namespace troupe
