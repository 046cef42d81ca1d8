// OperatorDesk: carries out what an operator asks of this node (docs/protocol.md P2.12, P3.1,
// P3.13).
//
// Threads: use it only on the control loop. Every request is done or refused within seconds. This
// class recovers the register, which begins a new generation of it, only if no quorum of the voters
// answers, and if every node that seems alive has reported what it knows about the cluster.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kj/async.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/register/recovery.h"
#include "troupe/membership/service/control_links.h"
#include "troupe/membership/service/gossip_shell.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/membership/service/register_shell.h"
#include "troupe/membership/service/self.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class OperatorDesk {
 public:
  class Owner {
   public:
    // Called when this node has recovered the register. `value` is the first cluster map after the
    // recovery.
    virtual void OnRecovered(const ValuePtr& value) = 0;

   protected:
    ~Owner() = default;
  };

  OperatorDesk(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
               RegisterShell& shell, Owner& owner);
  KJ_DISALLOW_COPY(OperatorDesk);

  void OnRequest(LinkNumber from, const Introduction& peer, Frame& frame);
  void OnSurvey(LinkNumber from, const Introduction& peer, Frame& frame);

  // A node that runs on a copied data directory cannot vote. If all nodes do, there is no quorum.
  // This function then recovers the register (the consensus state that holds the cluster map)
  // without an operator (P2.12). Call it about once a second.
  void LookAfterCopies();
  // If this node runs on a copied data directory and is not registered yet, says what the node
  // waits for. Else empty.
  const std::string& copies_wait_for() const { return copies_wait_for_; }

 private:
  enum class Asker { kOperator, kCopies };
  kj::Promise<OperatorReply> Perform(OperatorRequest request);
  kj::Promise<OperatorReply> End();
  kj::Promise<OperatorReply> RecoverShards(std::vector<ShardId> shards);
  kj::Promise<OperatorReply> DeclareShardsLost(std::vector<ShardId> shards);
  kj::Promise<OperatorReply> Execute(std::vector<Command> commands, std::vector<ShardId> shards);
  kj::Promise<OperatorReply> FoundGeneration(Asker asker);
  kj::Promise<OperatorReply> Survey(Asker asker);
  kj::Promise<absl::StatusOr<Remains>> AskSurvivor(std::string node, uint64_t generation);
  kj::Promise<OperatorReply> FoundFrom(std::vector<Remains> survivors, uint64_t generation,
                                       Asker asker);
  kj::Promise<OperatorReply> Found(const ClusterState& newest, std::vector<Remains> survivors,
                                   uint64_t generation);
  kj::Promise<absl::Status> CheckCopies(const ClusterState& newest,
                                        const std::vector<Remains>& survivors);
  // Dials the address in `node`. Resolves to true if a process with that node's name answers, and
  // its nonce (the random id of a process) is not `known`.
  kj::Promise<bool> AnotherRuns(const NodeEntry& node, const Id128& known);
  void SayWhatCopiesWaitFor(const std::string& what);
  OperatorReply Done(std::vector<ShardId> shards) const;
  Remains OwnRemains() const;
  // Call this when node `founder` tries to recover the register, as the new generation
  // `generation`. Returns true if this node takes part in the attempt, and false if it already
  // takes part in an attempt of another node.
  bool TakePart(const std::string& founder, uint64_t generation);
  // Returns the highest generation number that any node is known to have tried. Each recovery of
  // the register (the consensus state that holds the cluster map) needs a higher number. Even the
  // number of an attempt that seems to have failed must not be reused: that node may have
  // succeeded, and died before it told the others.
  uint64_t Tried() const;

  Self& self_;
  ControlLinks& links_;
  GossipShell& gossip_;
  MapStore& maps_;
  RegisterShell& shell_;
  Owner& owner_;
  size_t under_way_ = 0;
  bool founding_ = false;
  uint64_t tried_ = 0;
  std::string takes_part_with_;
  absl::Time takes_part_until_ = absl::InfinitePast();
  absl::Time look_after_copies_at_ = absl::InfinitePast();
  std::string copies_wait_for_;
  Tasks tasks_;
};

}  // namespace troupe
