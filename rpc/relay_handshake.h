// RelayHandshake: the request of a client to a relay, and the relay's answer (wire.capnp).
//
// For one event loop. The caller sets the time limit.
#pragma once

#include <string>

#include "kj/async-io.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

class RelayHandshake {
 public:
  // Only borrows `stream`, which serves its real purpose afterwards.
  explicit RelayHandshake(kj::AsyncIoStream& stream)
      : stream_(&stream, kj::NullDisposer::instance) {}

  // If this process has certificates, rejects unless the other side has a trusted one.
  Task<void> Begin(Host& host, Side side);
  Task<void> Say(std::string text);
  Task<std::string> Hear();

 private:
  kj::Own<kj::AsyncIoStream> stream_;
};

}  // namespace troupe
