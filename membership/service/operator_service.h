// OperatorService: carries out what an operator asks of this node (docs/protocol.md P2.12, P2.14,
// P3.1, P3.13).
//
// One such request is to recover from a lost quorum, by starting the register (the consensus state
// that holds the cluster map) again. This class does that only if no majority of the voters
// answers, and every node that seems alive has reported what it knows about the cluster.
//
// Threads: use it only on the control loop. Every request is done or refused within seconds.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kj/async.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/register/recovery.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class OperatorService {
 public:
  class Owner {
   public:
    // Called when this node has recovered the cluster from a lost quorum of the voters. `value` is
    // the first cluster map after the recovery.
    virtual void OnRecovered(const ValuePtr& value) = 0;
    virtual kj::Promise<OperatorReply> ConfirmClock() = 0;

   protected:
    ~Owner() = default;
  };

  OperatorService(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
                  RegisterShell& shell, Owner& owner);
  KJ_DISALLOW_COPY(OperatorService);

  // The request goes on even if the promise is dropped.
  kj::Promise<OperatorReply> OnRequest(const Introduction& peer, OperatorRequest request);
  void OnSurvey(const Introduction& peer, uint64_t wanted,
                wire::control::SurveyAnswer::Builder out);

  // Recovers the cluster without an operator if the data directories of all nodes were copied or
  // moved (P2.12). Such a cluster has no quorum, because a node on a copied directory may not vote
  // in place of the original node. Call this about once a second.
  void LookAfterCopies();
  // If this node runs on a copied data directory and has not joined yet, says what the node
  // waits for. Else empty.
  const std::string& copies_wait_for() const { return copies_wait_for_; }

 private:
  // Who wants a recovery: an operator, or LookAfterCopies().
  enum class Asker { kOperator, kCopies };
  kj::Promise<OperatorReply> Perform(OperatorRequest request);
  kj::Promise<OperatorReply> End();
  kj::Promise<OperatorReply> Raise(uint32_t level);
  kj::Promise<OperatorReply> RecoverShards(std::vector<ShardId> shards);
  kj::Promise<OperatorReply> ResolveFork(const std::string& keep);
  kj::Promise<OperatorReply> DeclareShardsLost(std::vector<ShardId> shards);
  kj::Promise<OperatorReply> Execute(std::vector<Command> commands, std::vector<ShardId> shards);
  // Removes a node step by step. `steps` says how many were tried.
  kj::Promise<OperatorReply> Remove(OperatorRequest request, int steps);
  absl::Status CheckRemoval(const NodeEntry& node, bool confirmed) const;
  kj::Promise<OperatorReply> RemoveRunning(const NodeEntry& node, bool confirmed);
  kj::Promise<OperatorReply> FoundGeneration(Asker asker);
  kj::Promise<OperatorReply> Survey(Asker asker);
  kj::Promise<absl::StatusOr<SurvivorState>> AskSurvivor(std::string node, uint64_t generation);
  kj::Promise<OperatorReply> FoundFrom(std::vector<SurvivorState> survivors, uint64_t generation,
                                       Asker asker);
  kj::Promise<OperatorReply> Found(const ClusterState& newest, std::vector<SurvivorState> survivors,
                                   uint64_t generation);
  kj::Promise<absl::Status> CheckCopies(const ClusterState& newest,
                                        const std::vector<SurvivorState>& survivors);
  // Dials the address in `node`. Resolves to true if a process with that node's name answers, and
  // its nonce (the random id of a process) is not `known`.
  kj::Promise<bool> AnotherRuns(const NodeEntry& node, const Id128& known);
  void SayWhatCopiesWaitFor(const std::string& what);
  OperatorReply Done(std::vector<ShardId> shards) const;
  SurvivorState OwnSurvivorState() const;
  // Call this when node `founder` tries to recover the cluster from a lost quorum. `generation` is
  // the number of this recovery. Returns true if this node joins the attempt, and false if it
  // already takes part in an attempt of another node.
  bool TakePart(const std::string& founder, uint64_t generation);
  // Returns the highest generation number that any node is known to have tried. Each attempt to
  // recover the cluster from a lost quorum needs a higher number than all attempts before it. That
  // includes attempts that seem to have failed, because the node that made such an attempt may have
  // succeeded, and died before it told the others.
  uint64_t Tried() const;

  Self& self_;
  ControlLinks& links_;
  GossipShell& gossip_;
  MapStore& maps_;
  RegisterShell& shell_;
  Owner& owner_;
  size_t under_way_ = 0;
  bool founding_ = false;  // True while this node tries to recover the cluster.
  uint64_t tried_ = 0;
  std::string takes_part_with_;
  absl::Time takes_part_until_ = absl::InfinitePast();
  absl::Time look_after_copies_at_ = absl::InfinitePast();
  std::string copies_wait_for_;
  Tasks tasks_;
};

}  // namespace troupe
