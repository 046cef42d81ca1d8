// MemberRecord: what a node believes about one other member, and when the node last heard from this
// member.
//
// Records are small, because every node has one for every other node. What a member says about
// itself is shared between records (description.h). Fields that few members need are stored
// separately (Rare).
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "troupe/membership/gossip/description.h"
#include "troupe/membership/gossip/member.h"
#include "troupe/membership/gossip/suspicion.h"

namespace troupe {

// A time in only 8 bytes, less than absl::Time needs: whole nanoseconds, from 1678 to 2261.
class CompactTime {
 public:
  CompactTime() = default;  // Means absl::InfinitePast().
  CompactTime(absl::Time time) : nanos_(absl::ToUnixNanos(time)) {}
  operator absl::Time() const {
    return nanos_ == kNever ? absl::InfinitePast() : absl::FromUnixNanos(nanos_);
  }

 private:
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::min();
  int64_t nanos_ = kNever;
};

struct MemberRecord {
  // Fields that only few members need at a time.
  struct Rare {
    absl::Time since;                    // When the member died or left, as far as known.
    std::string accuser;                 // The node that calls the member suspect or dead.
    std::optional<Suspicion> suspicion;  // Set only while the member is suspect.

    // The last process with this name that was replaced or has ended. Old rumours that this process
    // is alive are ignored.
    Id128 former_nonce;
    RumourRank former_rank;
    Id128 rival_nonce;  // Another process that claims the name. This conflict is reported once.
  };

  // What the member said about itself. The rank (boot number and incarnation) may be higher than
  // the member said, because an accusation can raise it. Never null in a MemberList.
  std::shared_ptr<const Description> description;
  // Null while the member is alive and no other process has claimed its name.
  std::unique_ptr<Rare> rare;
  uint64_t map_version = 0;  // Version of the member's newest known cluster map.
  CompactTime traffic;       // When a message from the member last came over a link.
  CompactTime datagram;      // When the member last sent a datagram to this node.
  int failed_probes = 0;     // How many probes by this node have failed in a row.
  MemberState state = MemberState::kAlive;
  uint8_t link_only_probes = 0;  // How many probes in a row only its link has answered.
  bool in_ring = false;          // True once the member is in the ring of members to probe.

  const MemberId& id() const { return description->id; }
  const std::string& name() const { return description->id.name; }
  RumourRank rank() const { return description->rank(); }
  bool IsHere() const { return troupe::IsHere(state); }
  absl::Time LastSign() const { return std::max<absl::Time>(traffic, datagram); }
  Rare& NeedRare();
  Member ToMember() const;
};

}  // namespace troupe
