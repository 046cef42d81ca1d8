// BroadcastQueue: the rumours (news about members) that wait to be sent with datagrams. Each rumour
// is sent a limited number of times.
//
// Holds one rumour per member: a newer rumour replaces the older one. Rumours that were sent the
// fewest times go first. Among these, larger rumours go before smaller ones, and then newer ones
// before older ones. The queue is for rumours only, so that they never wait behind other messages.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/membership/gossip/member.h"

namespace troupe {

class BroadcastQueue {
 public:
  // If more than `rumours_max` rumours wait, the rumour that was sent most often is dropped. Nodes
  // that missed this rumour learn its content later, when they exchange whole views (push/pull).
  explicit BroadcastQueue(size_t rumours_max) : rumours_max_(rumours_max) {}

  void Add(Member rumour);
  void Remove(std::string_view name);
  void Clear();

  // Returns rumours to send to `receiver`. Together they need at most `bytes` bytes. Leaves out the
  // rumour that the receiver itself is alive. Drops rumours that have now been sent `sends_max`
  // times. This sending is counted only if `counts` is true.
  std::vector<Member> Take(size_t bytes, int sends_max, std::string_view receiver,
                           bool counts = true);

  bool empty() const { return entries_.empty(); }
  size_t size() const { return entries_.size(); }
  bool Holds(std::string_view name) const;

 private:
  struct Entry {
    Member rumour;
    size_t bytes;
    int sends;
    uint64_t order;
  };
  struct GoesFirst {
    bool operator()(const Entry* a, const Entry* b) const;
  };

  size_t rumours_max_;
  uint64_t next_order_ = 0;
  std::map<std::string, Entry, std::less<>> entries_;  // By the member's name.
  std::set<Entry*, GoesFirst> line_;                   // All entries, in the order of sending.
};

// Which members a round of gossip reaches: a random few, or all.
enum class GossipReach { kSampled, kExhaustive };
// Returns how many times one member sends a rumour in a cluster of `members` nodes. With kSampled,
// the number grows with the logarithm of `members`. With kExhaustive, the number is large enough to
// send the rumour to every other node twice.
int RetransmitLimit(int mult, size_t members, GossipReach reach);

}  // namespace troupe
