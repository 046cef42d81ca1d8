// Member: one process of the cluster as gossip describes it, and how two descriptions compare.
//
// Plain data and pure functions. A Member is what one node believes about another. When a node
// sends a Member to others, the message is called a rumour.
//
// A node name has at most one current process. Rumours about one process are ranked by (boot,
// incarnation). Processes of the same name are ranked by boot, because the register gives each new
// process a higher boot number. A process has boot 0 until it has joined. Until then, it can
// take over a name only from a process that is dead or has left.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

#include "troupe/runtime/ids.h"

namespace troupe {

// From the weakest to the strongest. If two rumours about a process have the same rank (boot number
// and incarnation), the one whose state comes later in this list wins.
enum class MemberState : uint8_t { kAlive, kSuspect, kDead, kLeft };

std::string_view ToString(MemberState state);
// Returns true if the member counts as present: alive or suspect.
inline bool IsHere(MemberState state) {
  return state == MemberState::kAlive || state == MemberState::kSuspect;
}

struct MemberId {
  std::string name;
  Id128 nonce;    // Random id of the process, chosen when it starts.
  Boot boot = 0;  // 0 until the process has joined.

  friend bool operator==(const MemberId&, const MemberId&) = default;
};

struct Member {
  MemberId id;
  uint64_t incarnation = 0;  // Raised by the member itself to refute a rumour or announce a change.
  MemberState state = MemberState::kAlive;
  std::string rpc_address;     // "host:port" for links.
  std::string gossip_address;  // "host:port" for datagrams.
  // The node that says that the member is suspect or dead. If the member has left, its own name.
  // Else empty.
  std::string accuser;
  uint64_t map_version = 0;  // Version of the member's newest known cluster map. Only rises.
  std::string metadata;      // Bytes that the layers above gossip set and read.

  bool IsHere() const { return troupe::IsHere(state); }
  friend bool operator==(const Member&, const Member&) = default;
};

// The rank of a rumour among all rumours about the same process. The rumour with the higher rank
// wins.
struct RumourRank {
  Boot boot = 0;
  uint64_t incarnation = 0;
  friend auto operator<=>(const RumourRank&, const RumourRank&) = default;
};
inline RumourRank RankOf(const Member& member) { return {member.id.boot, member.incarnation}; }

// Returns true if both members have the same addresses and metadata.
inline bool SameContent(const Member& a, const Member& b) {
  return a.rpc_address == b.rpc_address && a.gossip_address == b.gossip_address &&
         a.metadata == b.metadata;
}

// Returns a rumour with only what an accusation needs: the member, its rank, the state and the
// accuser.
Member Accusation(const Member& member, MemberState state, std::string_view accuser);

// Returns the rumour to send about a member: complete if the member is alive, else shortened by
// Accusation().
Member RumourOf(const Member& member);

// A member raises its incarnation by one per refutation. So a jump by more than this means that the
// packet is damaged, and the rumour is ignored. If nodes believed the rumour, the member might have
// no higher incarnation left to refute rumours with.
inline constexpr uint64_t kIncarnationLeapMax = uint64_t{1} << 20;

}  // namespace troupe
