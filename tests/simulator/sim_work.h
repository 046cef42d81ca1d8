// SimWork: how long each kind of work keeps a simulated event loop busy.
//
// A busy loop reads no sockets, fires no timers and runs no posted work. Packets that the loop
// sends leave only when its current work is done. Meanwhile the loop's Clock advances, but its
// kj::Timer does not, as in a real loop. The times are for a machine of speed 1
// (SimWorld::SetSpeed). By default all times are zero, so that a test can control at which moment
// something happens.
#pragma once

#include <cstddef>

#include "absl/time/time.h"

namespace troupe {

struct SimWork {
  absl::Duration wake = {};             // For each wake-up by a timer, a socket or posted work.
  absl::Duration socket = {};           // For one read or write of a socket.
  absl::Duration socket_kilobyte = {};  // For each 1024 bytes read or written.
  absl::Duration message = {};          // For each message. For the times below, see work.h.
  absl::Duration turn = {};
  absl::Duration shard = {};
  absl::Duration look = {};
  absl::Duration state_kilobyte = {};
  // The time per kilobyte of actor state when more than kBulk bytes are handled at once. It is used
  // instead of state_kilobyte. It is higher, because such a large block of memory is newly
  // allocated, and not in the processor's caches.
  absl::Duration bulk_kilobyte = {};

  static constexpr size_t kBulk = 256 << 10;  // Bytes. See bulk_kilobyte.

  bool takes_time() const { return wake > absl::ZeroDuration(); }

  // Returns roughly how long each kind of work takes on a processor core of 3 GHz, or on a core
  // that is `slowness` times slower.
  static SimWork Typical(double slowness = 1) {
    return {.wake = absl::Microseconds(1) * slowness,
            .socket = absl::Microseconds(2) * slowness,
            .socket_kilobyte = absl::Microseconds(1) * slowness,
            .message = absl::Microseconds(1) * slowness,
            .turn = absl::Microseconds(3) * slowness,
            .shard = absl::Nanoseconds(500) * slowness,
            .look = absl::Nanoseconds(300) * slowness,
            .state_kilobyte = absl::Microseconds(1) * slowness,
            .bulk_kilobyte = absl::Microseconds(6) * slowness};
  }
};

}  // namespace troupe
