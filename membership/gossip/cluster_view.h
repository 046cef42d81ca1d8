// ClusterView: what one node knows of the cluster: itself, and the other members.
//
// No I/O; not thread-safe. The other members are in a list sorted by name, and in a ring that gives
// them in random order. Dead members stay in the list and in the ring until this node forgets them.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/gossip/description.h"
#include "troupe/membership/gossip/gossip_codec.h"
#include "troupe/membership/gossip/member.h"
#include "troupe/membership/gossip/member_list.h"
#include "troupe/membership/gossip/swim_options.h"
#include "troupe/runtime/random.h"

namespace troupe {

// Chooses the next member to probe. Each member is chosen once per round, in an order that changes
// every round.
//
// So after its death, a member is probed again in less than two rounds. If every probe went to a
// random member, it could take any time until a dead member is probed.
// Source: SWIM, section 4.3.
class ProbeRing {
 public:
  // Adds a member at a random place, so that nodes that learn of many members at once do not probe
  // them in the same order. The member must not be in the ring already. Add() does not check that,
  // because it would have to search the whole ring.
  void Add(MemberNumber member, Random& random);
  void Remove(MemberNumber member);

  // Returns the next member for which `wanted` returns true, or nothing if there is no such member.
  std::optional<MemberNumber> Next(const std::function<bool(MemberNumber)>& wanted, Random& random);

  // Returns a random member; nothing if the ring is empty.
  std::optional<MemberNumber> Draw(Random& random) const;

  size_t size() const { return members_.size(); }

 private:
  std::vector<MemberNumber> members_;
  size_t next_ = 0;
};

class ClusterView {
 public:
  // `random` must outlive the view, and so must `shared`, if given.
  ClusterView(const SwimOptions& options, Member self, const Id128& cluster, Random& random,
              DescriptionPool* shared)
      : self(std::move(self)), cluster(cluster), random_(random), members_(options, shared) {}

  Member self;    // This node.
  Id128 cluster;  // Zero until this node knows its cluster.
  // True once another process has joined under this node's name, and has replaced this process.
  // From then on, this node no longer tells others about `self`.
  bool superseded = false;

  // ---- Changes of what this node knows about the other members.

  // Applies a rumour about another node. See MemberList::Merge().
  Merged Merge(absl::Time now, const Member& rumour);
  // Forgets members that died or left long ago.
  void Reap(absl::Time now);
  void ForgetMembers();
  void PostponeSuspicions(absl::Duration by) { members_.PostponeSuspicions(by); }

  // ---- The other members. Pointers to records stay valid until the members are forgotten.

  const MemberList& members() const { return members_; }
  // Returns null if no member has this name, or if the name belongs to a process with another
  // nonce.
  MemberRecord* Find(std::string_view name, const Id128& nonce) {
    return members_.Find(name, nonce);
  }
  std::vector<const MemberRecord*> MembersThatAre(MemberState state) const;
  // Returns the next member of the ring for which `wanted` returns true, or null if there is none
  // in a whole round. The ring yields each member once per round.
  const MemberRecord* Next(const std::function<bool(const MemberRecord&)>& wanted);
  // Returns a random member, which may be dead. Null if no member is known.
  const MemberRecord* Draw() const;

  // ---- All members, including this node.

  std::vector<Member> Everybody() const;  // Sorted by name.
  std::optional<Member> Describe(std::string_view name) const;

  // Returns the header for a message of this node.
  GossipHeader Header() const;

 private:
  Random& random_;
  MemberList members_;
  ProbeRing ring_;
};

}  // namespace troupe
