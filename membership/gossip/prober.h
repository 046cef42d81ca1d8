// Prober: finds out which members answer, and how healthy this node itself is.
//
// No I/O; not thread-safe. Pings one member per probe interval. If there is evidence that a member
// has failed, pings that member at once. If a member does not answer, asks helpers to ping it, and
// tries the link to it. Also pings members for other nodes that ask for help.
// Source: Das, Gupta, Motivala, "SWIM", 2002; Dadgar, Phillips, Currey, "Lifeguard", 2017.
#pragma once

#include <algorithm>
#include <span>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/gossip/cluster_view.h"
#include "troupe/membership/gossip/gossip_codec.h"
#include "troupe/membership/gossip/gossip_sender.h"
#include "troupe/membership/gossip/probe_table.h"
#include "troupe/membership/gossip/swim_actions.h"
#include "troupe/membership/gossip/swim_options.h"
#include "troupe/runtime/random.h"

namespace troupe {

// A score of this node's own health. Failed probes of other members make the score worse, and
// successful probes make it better.
//
// A score of 0 is healthy. If the score is high, missing answers are probably the fault of this
// node or its network, and not of the members that it probes. So with a high score, this node
// starts fewer probes, and gives each probe more time after its first ping. In this time, other
// nodes ping the member, and this node asks it for an answer over their connection (link). The time
// limit for the first ping stays the same, because waiting does not bring back a lost datagram.
// Source: "Lifeguard", local health aware probe.
class Awareness {
 public:
  explicit Awareness(int max) : max_(max) {}

  void Apply(int delta) { score_ = std::clamp(score_ + delta, 0, max_); }
  int score() const { return score_; }
  absl::Duration Stretch(absl::Duration interval) const { return interval * (score_ + 1); }

 private:
  int max_;
  int score_ = 0;
};

class Prober {
 public:
  // All objects passed by reference must outlive the Prober.
  Prober(const SwimOptions& options, ClusterView& view, GossipSender& gossip,
         SwimCounters& counters, Random& random, absl::Time now);

  // ---- Time. At the time that NextDeadline() returns, call all four functions below it, in this
  // order.
  absl::Time NextDeadline() const;
  // Sends a Nack to each node that asked this node to ping a member on its behalf, if that member
  // has not answered in time.
  void SendNacks(SwimTurn& turn);
  // Returns the next member that should be suspected because its probe has failed, and ends this
  // probe. Call the function until it returns null.
  const MemberRecord* NextSuspect(SwimTurn& turn);
  // Asks helpers to ping the members that have not answered a direct ping.
  void AskHelpers(SwimTurn& turn);
  // Probes the next member if it is time for that.
  void ProbeNext(SwimTurn& turn);

  // ---- Evidence about whether members are alive.
  // Probes a member at once, directly and through helpers.
  void ProbeOnEvidence(SwimTurn& turn, std::string_view name, const Id128& nonce);
  void OnAnswerOverLink(uint64_t probe);
  // Call this if datagrams to `receivers` could not be sent because this node lacks buffers or
  // descriptors.
  void OnNotSent(absl::Time now, std::span<const MemberId> receivers);

  // ---- Datagrams from other nodes.
  // Answers a ping with an Ack. The Ack also contains the rumours in `first`.
  void OnPing(SwimTurn& turn, const GossipHeader& header, std::string_view from, const Ping& ping,
              std::vector<Member> first);
  void OnAck(SwimTurn& turn, const PingAck& ack);
  void OnPingReq(SwimTurn& turn, const GossipHeader& header, std::string_view from,
                 const PingReq& request);
  void OnNack(const GossipHeader& header, const Nack& nack);

  // These two cancel probes without judging their targets. EndAll() also forgets the pings that
  // this node sent on behalf of other nodes.
  void EndProbesOf(std::string_view name) { probes_.EndProbesOf(name); }
  void EndAll() { probes_ = ProbeTable(); }

  // ---- This node's own health.
  int health() const { return awareness_.score(); }  // 0 is healthy.
  // Makes the health score worse. Call this if this node or its network may be at fault.
  void DoubtOwnHealth() { awareness_.Apply(1); }
  // Call this if the process was paused for the time `stalled`. The silence of others then proves
  // nothing, so probes get more time.
  void OnStall(absl::Duration stalled);

 private:
  enum class Urgency { kRoutine, kEvidence };
  void StartProbe(SwimTurn& turn, const MemberRecord& target, Urgency urgency);
  void AskHelpersFor(SwimTurn& turn, Probe& probe);
  bool Accuses(SwimTurn& turn, const Probe& failed, MemberRecord& target);

  const SwimOptions& options_;
  ClusterView& view_;
  GossipSender& gossip_;
  SwimCounters& counters_;
  Random& random_;
  ProbeTable probes_;
  Awareness awareness_;
  absl::Time next_probe_;
  // When a lack of buffers or descriptors last made this node's health score worse.
  absl::Time local_failure_ = absl::InfinitePast();
};

}  // namespace troupe
