// Joiner: makes this process a member of a cluster, and brings it back if it was marked down.
//
//   Seeds         finds the addresses of other nodes
//   Founding      creates a cluster with these nodes if there is none
//   LoneFounder   notices if this node created a cluster alone, but belongs to another one
//   JoinRequester asks the voters to make this process a member
//   Readmission   asks the voters to let this node back in after it was marked down
//
// Threads: use it only on the control loop. Joining has no time limit.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/membership/evidence/readmission.h"
#include "troupe/membership/joining/founding.h"
#include "troupe/membership/joining/join_requester.h"
#include "troupe/membership/joining/lone_founder.h"
#include "troupe/membership/joining/seeds.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/announcer.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Joiner final : private Founding::Owner {
 public:
  class Owner {
   public:
    // Called when the identity of this process is on disk. From now on the process may become a
    // member.
    virtual void OnPrepared() = 0;
    // Called when a cluster was created. `value` is the first cluster map of that cluster.
    virtual void OnFounded(const ValuePtr& value) = 0;

   protected:
    ~Owner() = default;
  };

  Joiner(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps, RegisterShell& shell,
         Announcer& announcer, Owner& owner);
  KJ_DISALLOW_COPY(Joiner);

  // Reads the identity of this node. Errors: as JoinRequester::Load().
  absl::Status Load() { return requester_.Load(); }
  void Start();                          // Begins to join. Call when gossip has started.
  void StopLooking() { seeds_.Stop(); }  // Stops the search for nodes, because this node leaves.
  // Says why this process has not joined yet.
  std::string Trouble() const;

  // Returns true if `first_map`, which another node has sent, may become this node's first map. If
  // this node has agreed to create a new cluster, `first_map` must be of that cluster.
  bool MayTake(std::span<const std::byte> first_map) const;
  void OnNewMap();
  // Call this when there is a new link to another node, or when gossip has news about a node.
  void OnNewView() { founding_.OnNewView(); }
  // Call this when a process has said hello to this node.
  void OnHello(const Introduction& theirs) { lone_.OnHello(theirs); }
  // Handles a request of another node that is creating a cluster.
  kj::Promise<void> OnFounding(const Introduction& peer, wire::control::Founding::Reader in,
                               wire::control::FoundingAnswer::Builder out) {
    return founding_.OnRequest(peer, in, out);
  }
  // Take the results of exchanges with seeds, as GossipShell reports them.
  void OnSeedAnswer(const std::string& address, const std::string& node) {
    seeds_.OnAnswer(address, node);
  }
  void OnSeedProblem(const std::string& address, const Visit& visit);

 private:
  void Begin();

  // Overrides of Founding::Owner.
  std::vector<Member> Seen() const override { return gossip_.swim().Members(); }
  bool MayFoundAlone() const override { return seeds_.none(); }
  std::vector<SeedPlace> OtherSeeds() const override { return seeds_.Others(); }
  void OnFounded(const ValuePtr& value) override { owner_.OnFounded(value); }
  void OnUnfit(const std::string& why) override { announcer_.TellUnfit(why); }

  Self& self_;
  GossipShell& gossip_;
  MapStore& maps_;
  Announcer& announcer_;
  Owner& owner_;
  JoinRequester requester_;
  Founding founding_;
  Readmission readmission_;
  Seeds seeds_;
  LoneFounder lone_;
  Tasks tasks_;
};

}  // namespace troupe
