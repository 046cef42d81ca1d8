// FailureTimes: all times by which a node judges that another node is dead, silent or slow, apart
// from those of gossip (swim_options.h).
//
// Plain data. The defaults belong to the profile `lan-fast`. `--profile` and `--scale` stretch all
// of them by one factor. Safety depends on none of these times. The length of a lease is not here,
// because safety does depend on it. Rules: docs/protocol.md P3.10, P3.24, P3.25 and P5.
#pragma once

#include "absl/time/time.h"
#include "troupe/membership/gossip/swim_options.h"

namespace troupe {

struct FailureTimes {
  // ---- Replicas of shards (actors/replication/peer_health.h).

  // Time between two heartbeats of a worker. After two without an answer, gossip probes the node.
  absl::Duration heartbeat = absl::Milliseconds(100);
  // A follower leaves the in-sync replicas after this much silence. One that was slow lately gets
  // more time: up to `silence_of_spare` if the shard can do without it, and else up to
  // `silence_max`.
  absl::Duration silence = absl::Milliseconds(300);
  absl::Duration silence_of_spare = absl::Seconds(1);
  absl::Duration silence_max = absl::Seconds(1.5);
  // A shard goes on without a replica whose disk has not finished a write for this long.
  absl::Duration disk_hangs = absl::Seconds(1.5);
  // A node is much slower than the others if its answers or its disk take twice as long as theirs,
  // and this much more. Healthy machines differ by less.
  absl::Duration margin = absl::Milliseconds(5);
  // An answer or a disk write that takes longer than this is a strong sign of a slow node.
  absl::Duration prompt = absl::Milliseconds(100);
  // A slow node gets its work back when it has been prompt for this long, or for up to five times
  // as long if it was slow for long.
  absl::Duration probation = absl::Seconds(2);
  // A primary that has had too few replicas in sync for this long lets another replica try.
  absl::Duration resign = absl::Seconds(1);

  // ---- Nodes (membership/evidence/evidence_board.h).

  absl::Duration dial = absl::Milliseconds(100);   // To see whether a port refuses connections.
  absl::Duration connect = absl::Seconds(1);       // To open a link, with encryption and hello.
  absl::Duration probe = absl::Milliseconds(200);  // For the last sign of life before a MarkDown.
  // For any other message between nodes, and for an answer of the voters.
  absl::Duration answer = absl::Milliseconds(500);
  absl::Duration evidence = absl::Seconds(2);  // How long a report about a node counts.
  // A node that a new one has replaced is forgotten after this much silence (P2.14).
  absl::Duration replaced = absl::Seconds(2);

  // Returns the times that suit `swim`: the defaults, stretched as much as the time between probes.
  static FailureTimes For(const SwimOptions& swim) {
    const double factor = absl::FDivDuration(swim.probe_interval, SwimOptions().probe_interval);
    FailureTimes t;
    for (absl::Duration* time :
         {&t.heartbeat, &t.silence, &t.silence_of_spare, &t.silence_max, &t.disk_hangs, &t.margin,
          &t.prompt, &t.probation, &t.resign, &t.dial, &t.connect, &t.probe, &t.answer, &t.evidence,
          &t.replaced}) {
      *time *= factor;
    }
    return t;
  }
};

}  // namespace troupe
