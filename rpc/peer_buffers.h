// PeerBuffers: limits the memory that clients can make a node hold by sending or reading slowly:
// messages that have arrived in part, and answers that have not been read.
//
// Each event loop has its own PeerBuffers, and all loops of a node share one Room. If the room is
// full, the transfer that began first is ended. So slow clients cannot keep others from sending and
// reading.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>

#include "kj/async.h"
#include "kj/timer.h"

namespace troupe {

class PeerBuffers {
 public:
  static constexpr size_t kUncountedBytes = 64 << 10;  // The default.

  struct Room {
    std::atomic<size_t> most_bytes = 128 << 20;
    std::atomic<size_t> held_bytes = 0;
    std::atomic<uint64_t> ended = 0;  // How many transfers were ended to make room.
  };

  // One direction of a connection. Must be destroyed before its PeerBuffers.
  class Transfer {
   public:
    explicit Transfer(PeerBuffers& buffers) : buffers_(buffers) {}
    ~Transfer() { Hold(0); }
    KJ_DISALLOW_COPY(Transfer);

    // Says how many bytes the transfer holds now. After Hold(0), it counts as a new transfer.
    void Hold(size_t bytes) {
      if (buffers_.Counts(bytes) || bytes_ > 0) buffers_.Change(*this, bytes);
    }
    // Rejects with OVERLOADED when the transfer has to end. Its owner must then free the memory.
    // Call it once, before Hold().
    kj::Promise<void> Ended();

   private:
    friend class PeerBuffers;
    PeerBuffers& buffers_;
    size_t bytes_ = 0;
    uint64_t number_ = 0;
    kj::TimePoint since_ = kj::origin<kj::TimePoint>();
    bool ended_ = false;
    kj::Own<kj::PromiseFulfiller<void>> end_;
  };

  // The arguments outlive this object. A transfer of at most `uncounted_bytes` is not counted, so
  // each connection may hold that much memory beyond the Room's limit.
  PeerBuffers(kj::Timer& timer, Room& room, size_t uncounted_bytes = kUncountedBytes)
      : timer_(timer), room_(room), uncounted_bytes_(uncounted_bytes) {}
  KJ_DISALLOW_COPY(PeerBuffers);

  bool Counts(size_t bytes) const { return bytes > uncounted_bytes_; }

 private:
  void Change(Transfer& transfer, size_t bytes);
  void EndOldest();
  kj::Promise<void> Watch();

  kj::Timer& timer_;
  Room& room_;
  const size_t uncounted_bytes_;
  uint64_t last_number_ = 0;
  std::map<uint64_t, Transfer*> counted_;  // In the order in which they began.
  bool watching_ = false;
  kj::Promise<void> watch_ = nullptr;
};

}  // namespace troupe
