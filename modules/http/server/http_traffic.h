// HttpTraffic: the bodies of requests and answers that a worker holds while they arrive or leave.
//
// For one event loop only. Clients may send or read slowly, on purpose or not. So each transfer
// has a time limit, and counts in PeerBuffers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "kj/async-io.h"
#include "kj/async.h"
#include "kj/timer.h"
#include "troupe/rpc/peer_buffers.h"

namespace troupe {

class HttpTraffic {
 public:
  // The arguments outlive this object.
  HttpTraffic(kj::Timer& timer, PeerBuffers& buffers) : timer_(timer), buffers_(buffers) {}
  KJ_DISALLOW_COPY(HttpTraffic);

  // Resolves to the next `length` bytes of the stream. Rejects with OVERLOADED if they come too
  // slowly or if the transfer is ended to free memory for others, and with DISCONNECTED if
  // the stream ends earlier.
  kj::Promise<std::string> Read(kj::AsyncInputStream& in, uint64_t length);
  // Resolves when `text` has been written. Rejects if the other side reads too slowly or if the
  // transfer is ended to free memory for others. The connection must then be closed.
  kj::Promise<void> Write(kj::AsyncOutputStream& out, std::string text);

 private:
  // A transfer that is under way, as long as this object exists.
  class Running;
  template <typename T>
  kj::Promise<T> Limit(kj::Promise<T> work, kj::Promise<void> ended, uint64_t bytes);

  kj::Timer& timer_;
  PeerBuffers& buffers_;
};

}  // namespace troupe
