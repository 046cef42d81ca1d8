// SharedMemory: the pipes between the ranks of one machine.
//
// Each pair of ranks has a ring for each direction. A large message is copied once, straight from
// the sender's memory (process_vm_readv(2)), if the system allows that. A rank that sleeps is woken
// by its bell, a Unix socket. Nothing has a name in a file system, so a kill leaves nothing behind.
#pragma once

#include <memory>
#include <vector>

#include "troupe/compute/ranks/node_channel.h"

namespace troupe {

class SharedMemory {
 public:
  // Calls `pause` with a rank of this machine for as long as it must wait for that rank.
  SharedMemory(const Welcome& welcome, const std::function<void(int rank)>& pause);

  const std::vector<int>& ranks() const { return ranks_; }  // Of this machine.
  std::unique_ptr<Pipe> Open(int rank);  // Once for each rank. This object must outlive the pipe.
  std::optional<int> NextOpener();       // Returns each rank that has opened a pipe to this one.

  // Lets others ring the bell when they have read or written. To keep fences out of their way, they
  // may miss this for some microseconds. So the first sleep afterwards must be short.
  void SetSleeping(bool sleeping);
  int bell() const { return bell_.get(); }

 private:
  struct Seat;
  struct Ring;
  class RingPipe;

  MemoryFile Share(const std::function<void(int rank)>& pause);
  sockaddr_un BellOf(int rank) const;
  size_t IndexOf(int rank) const;

  const Welcome::Secret secret_;
  std::vector<int> ranks_;
  size_t own_;  // The index of this rank in `ranks_`.
  OwnFd bell_;
  std::shared_ptr<const MutableBytes> memory_;
  Seat* seats_;  // One for each rank.
  Ring* rings_;  // One for each pair.
  size_t openers_seen_ = 0;
};

}  // namespace troupe
