// ProbeTable: the pings that wait for an answer: those that this node sends to probe members, and
// those that it sends to help other nodes.
//
// The table only keeps state and deadlines; prober.cc sends the messages. Not thread-safe. The
// table has at most one probe per member, and kRelayedPingsMax pings for other nodes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/gossip/member.h"

namespace troupe {

// How many pings this node may have under way on behalf of other nodes (indirect probes). Each
// takes at most one probe timeout. A node that asks beyond this limit gets a Nack at once.
inline constexpr size_t kRelayedPingsMax = 1024;

// One probe of a member by this node: first a direct ping, then pings by other members and a
// request over the connection to the member (the link), then the result.
struct Probe {
  uint64_t sequence = 0;
  MemberId target;
  absl::Time sent;
  absl::Time direct_due;  // If no Ack has come by this time, ask helpers and try the link.
  absl::Time deadline;    // If no Ack has come by this time, the probe has failed.
  // True if this node has evidence that the target has failed. Then the owner of the Swim object is
  // told the result of the probe.
  bool urgent = false;
  bool indirect = false;  // True if helpers have been asked.
  bool reached_by_link = false;
  std::vector<std::string> helpers;  // The members that were asked for help.
  std::vector<std::string> nacked;   // The helpers that could not reach the target.
  size_t nacks_due = 0;              // If fewer Nacks come, this node doubts its own health.
};

// A ping that this node sends because another node asked for help.
struct Relay {
  uint64_t sequence = 0;  // The sequence number of this node's ping.
  Id128 target_nonce;
  std::string asker_name;
  Id128 asker_nonce;
  std::string asker_address;
  uint64_t asker_sequence = 0;
  absl::Time nack_due;
};

class ProbeTable {
 public:
  Probe& AddProbe(Probe probe);
  Probe* FindProbe(uint64_t sequence);
  Probe* FindProbeOf(std::string_view name);
  void EndProbe(uint64_t sequence);
  void EndProbesOf(std::string_view name);

  // Records a ping that this node sends on behalf of another node (an indirect probe). Returns
  // false if kRelayedPingsMax such pings are under way already.
  bool AddRelay(Relay relay);
  std::optional<Relay> TakeRelay(uint64_t sequence);

  // Returns the sequence numbers of the probes whose direct ping has timed out, the oldest first.
  // The caller must now ask other members to ping their targets.
  std::vector<uint64_t> DueForHelp(absl::Time now) const;
  // Removes and returns the oldest probe that has failed.
  std::optional<Probe> TakeFailed(absl::Time now);
  // Removes and returns the timed-out pings that this node sent on behalf of other nodes, the
  // oldest first. The caller must send a Nack to each node that asked for one of them.
  std::vector<Relay> TakeDueRelays(absl::Time now);

  absl::Time NextDeadline() const;
  void Postpone(absl::Duration by);

  uint64_t NewSequence() { return next_sequence_++; }

 private:
  uint64_t next_sequence_ = 1;
  std::map<uint64_t, Probe> probes_;
  std::map<uint64_t, Relay> relays_;
};

}  // namespace troupe
