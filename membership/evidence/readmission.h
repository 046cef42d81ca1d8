// Readmission: asks the voters to let this node back in if it was marked down, but is alive and
// well connected.
//
// Links must work in both directions between this node and all `up` nodes. The more often this node
// was marked down lately, the longer it waits before it asks. It also waits while an actor blocks
// one of its workers. While shards have too few replicas in sync, links to half of the `up` nodes
// are enough, and this node waits only for a second (docs/protocol.md P3.11).
//
// Threads: use it only on the control loop.
#pragma once

#include <deque>
#include <memory>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/announcer.h"
#include "troupe/membership/voting/register_shell.h"

namespace troupe {

class Readmission final : private kj::TaskSet::ErrorHandler {
 public:
  // If this node may not come back, because its actor types no longer fit those of the other nodes,
  // this class tells `announcer`.
  Readmission(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
              RegisterShell& shell, Announcer& announcer);
  KJ_DISALLOW_COPY(Readmission);

  void OnNewMap();

 private:
  // One round of probes of the other nodes, with the number of answers.
  struct Round {
    size_t asked = 0;
    size_t answered = 0;
    size_t both_ways = 0;
    bool decided = false;
  };

  void taskFailed(kj::Exception&& exception) override;
  // Returns this node's entry if it is marked down and wants to come back. Otherwise returns null.
  const NodeEntry* DownEntry() const;
  bool IsMissed() const;
  void Tick();
  void Probe();
  void Count(Round& round);
  void Ask();

  Self& self_;
  ControlLinks& links_;
  GossipShell& gossip_;
  MapStore& maps_;
  RegisterShell& shell_;
  Announcer& announcer_;
  // The times at which this node was let back into the cluster after it had been marked down. Only
  // the last ten minutes count.
  std::deque<absl::Time> readmitted_at_;
  absl::Time marked_down_at_ = absl::InfinitePast();
  // Unless it is missed, this node asks no earlier.
  absl::Time held_until_ = absl::InfinitePast();
  // Tells one period in which this node is down from the next: the `readmissions` in its map entry,
  // plus 1. It is 0 while the node is not marked down.
  uint64_t next_readmission_ = 0;
  bool asking_ = false;
  Alarm alarm_;
  kj::TaskSet tasks_;
};

}  // namespace troupe
