// SwimOptions: all numbers of the failure detector, with their reasons.
//
// Plain data. There are four profiles with different numbers. Scaled() makes a profile slower or
// faster.
// Source: Das, Gupta, Motivala, "SWIM", 2002; Dadgar, Phillips, Currey, "Lifeguard", 2017; the
// defaults of HashiCorp's memberlist for `lan` and `wan`.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

// The default values are the profile `lan-fast`.
struct SwimOptions {
  // ---- Probing.

  // Each node probes one member per interval, in random order. After a member has died, it takes
  // 1.6 intervals on average until one of the other nodes probes this member.
  absl::Duration probe_interval = absl::Milliseconds(200);
  // How long to wait for an Ack: many times the round trip of a LAN. The probe interval must be at
  // least twice as long. If no Ack comes, other nodes ping the member next, and need as much time
  // again.
  absl::Duration probe_timeout = absl::Milliseconds(80);
  int indirect_checks = 3;  // How many helpers ping a silent member. Fewer in small clusters.

  // A member that sends messages on its link need not be probed. Yet it is pinged if no datagram
  // has come from it for this long, so that an operator learns of a firewall that drops datagrams
  // only.
  absl::Duration datagram_check = absl::Seconds(10);

  // ---- Gossip.

  // Time between rounds of gossip. A rumour reaches all of 10 members in 3 rounds, and all of 100
  // members in 6 rounds. Both take less time than a suspect has to refute a suspicion.
  absl::Duration gossip_interval = absl::Milliseconds(50);
  // How many random members get each round of gossip. In a cluster of up to 2 * gossip_fanout + 2
  // members, all members get each round. With 5 members and random receivers, one rumour in fifteen
  // would not reach everybody.
  int gossip_fanout = 3;
  // A member sends each rumour retransmit_mult * ceil(log10(n + 1)) times in a cluster of n
  // members.
  int retransmit_mult = 4;
  // How long a member that was declared dead still gets gossip. If the member is alive after all,
  // it thus learns that it was declared dead, and refutes that.
  absl::Duration gossip_to_dead = absl::Seconds(5);

  // ---- Suspicion.

  // In a cluster of n members, a suspect has at least suspicion_mult * max(1, log10 n) probe
  // intervals to refute the suspicion.
  int suspicion_mult = 3;
  // If no other node confirms a suspicion, the suspect has suspicion_max_mult times as much time to
  // refute it.
  int suspicion_max_mult = 4;

  // ---- Anti-entropy: two nodes exchange their whole views (lists of members).
  absl::Duration push_pull_interval = absl::Seconds(5);  // Time between exchanges of views.
  // An exchange without an answer is given up after this time.
  absl::Duration push_pull_timeout = absl::Seconds(2);
  // How often to try again to reach a member that seems dead, or a seed (an address in --join) at
  // which no live member is. This reconnects the two sides after a network partition.
  absl::Duration reconnect_interval = absl::Seconds(5);
  // How long to wait before the first retry of a seed (an address in --join). The wait doubles with
  // each retry, up to seed_retry_max. The retries never end.
  absl::Duration seed_retry_min = absl::Milliseconds(100);
  absl::Duration seed_retry_max = absl::Seconds(5);
  // How many exchanges of views a node may have under way at once. Without this limit, exchanges
  // with a slow peer would pile up.
  int push_pulls_max = 3;

  // ---- Leaving, forgetting.

  // How long a node that leaves may take to tell all members that it leaves.
  absl::Duration leave_timeout = absl::Seconds(1);
  // How long members that are dead or have left are remembered: far longer than any rumour travels.
  absl::Duration tombstone_keep = absl::Minutes(30);
  // How many members that are dead or have left are remembered. The oldest are forgotten first. The
  // limit matters if a node gets a new random name at each start.
  size_t tombstones_max = 1024;
  // How many members a node accepts. Further members are ignored. The limit is ten times the
  // largest cluster that was tested.
  size_t members_max = 16384;

  // ---- This node's own health (Lifeguard).

  // The worst health score. At this score, the probe interval is health_max + 1 times as long.
  int health_max = 7;
  // From this health score on, one failed probe is not enough for this node to suspect a member,
  // unless its helpers have answered.
  int sick_score = 5;
  // After this many failed probes in a row, a node suspects the member even if its own health score
  // is bad. In a cluster of two, nobody else could find out that the member is dead.
  int sick_patience = 3;

  // ---- Datagrams.

  // The size of the largest datagram. With 44 more bytes for encryption, the datagram stays below
  // 1400 bytes, so usual networks do not fragment it.
  size_t datagram_bytes_max = 1340;

  // Returns a copy with all times except datagram_check multiplied by `factor`. Counts stay as they
  // are.
  SwimOptions Scaled(double factor) const;
  // Checks that the numbers work together. Errors: InvalidArgument, which names the wrong number.
  absl::Status Validate() const;
};

SwimOptions LanFastProfile();  // Default. Finds a silent crash in about 1 s.
// The numbers of HashiCorp's memberlist for LANs. Finds a crash in 6 s, and sends a fifth of the
// packets of lan-fast.
SwimOptions LanProfile();
// For links across continents, with the numbers of HashiCorp's memberlist for WANs.
SwimOptions WanProfile();
// Like lan-fast, but five times slower: for tests with sanitizers on two busy cores.
SwimOptions CiProfile();

// Returns the profile "lan-fast", "lan", "wan" or "ci". For any other name, returns InvalidArgument
// with a list of these names.
absl::StatusOr<SwimOptions> SwimProfile(std::string_view name);

}  // namespace troupe
