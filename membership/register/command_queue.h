// CommandQueue: the commands that wait for a voter to propose them. Decides which come first.
//
// No I/O; not thread-safe. MarkDown, Join and Readmit, which mark nodes down or let them in, go
// first: after a failure, they must not wait behind hundreds of commands about replicas of shards.
// For all other commands, the senders take turns. So a node with few commands does not wait behind
// another node's long queue, and does not conclude that it is cut off (docs/protocol.md P2.7, P5).
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// One request of a node. A request without a command only asks a quorum to confirm the cluster map
// (a read).
struct CommandItem {
  uint64_t id = 0;  // Chosen by the sender. The answer carries the same id.
  std::optional<Command> command;
};

class CommandQueue {
 public:
  // Identifies the sender of a command: the number of the link on which the command came, or a
  // special number for this node itself.
  using AskerId = uint64_t;
  // Stands for the sender of a command that needs no answer, such as a repair of the cluster map
  // that this node has planned itself.
  static constexpr AskerId kNobody = 0;

  struct Waiting {
    AskerId asker;
    CommandItem item;
    // Returns true if `other` only retries this request.
    bool IsRepeatedBy(const Waiting& other) const;
  };

  void Add(Waiting waiting);
  // Returns true if `waiting` only retries a request in the queue.
  bool Has(const Waiting& waiting) const;
  // Removes and returns the next `count` requests, or all if there are fewer.
  std::vector<Waiting> Take(size_t count);
  // Puts a request that Take() has returned back, before the other requests of its sender.
  void PutBack(Waiting waiting);
  void Forget(AskerId asker);  // Drops all requests of this sender.

  // If `item` is urgent (MarkDown, Join or Readmit), returns how many urgent requests wait.
  // Otherwise returns how many other requests wait.
  size_t CountLike(const CommandItem& item) const;
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

 private:
  Waiting TakeNext();
  std::deque<Waiting>& LineOf(const Waiting& waiting);

  std::deque<Waiting> urgent_;
  std::map<AskerId, std::deque<Waiting>> others_;  // No deque in this map is empty.
  AskerId last_turn_ = kNobody;                    // The sender that was served last.
  size_t size_ = 0;
};

}  // namespace troupe
