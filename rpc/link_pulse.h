// LinkPulse: checks a link's traffic from time to time, and decides whether the link still works.
//
// When a firewall forgets a connection, it silently drops the connection's packets. Without this
// class, both sides would notice only after a quarter of an hour. So a side that has received
// nothing for a moment asks its peer for a sign of life (wire.capnp, Sign). On an idle link this
// side asks more and more rarely.
//
// LinkPulse measures time by counting its checks, not by the clock. The event loop reads its
// sockets between two checks. So if the loop itself was delayed, that delay does not count as
// silence of the peer.
//
// LinkPulse does no I/O and is not thread-safe. Rules: docs/protocol.md P1.8.
#pragma once

#include <cstdint>

#include "absl/time/time.h"
#include "troupe/runtime/network.h"

namespace troupe {

// The time between two checks while this side waits for a sign of life.
inline constexpr absl::Duration kPulseLook = absl::Milliseconds(200);

struct PulseOptions {
  // The longest time between two requests for a sign of life on a link without other traffic.
  absl::Duration idle = absl::Seconds(4);
  // How long the peer may take to answer a request for a sign of life, after its machine has
  // acknowledged the request (TCP). After this time, the link counts as broken: the peer's process
  // may hang, or a proxy in between may have lost its connection to the peer.
  absl::Duration silent = absl::Seconds(5);
};

class LinkPulse {
 public:
  struct Seen {
    uint64_t read = 0;  // Bytes read from the stream so far, even of unfinished frames.
    Delivery delivery;  // How many sent bytes have arrived. Used only if nothing new was read.
  };
  enum class Verdict : uint8_t {
    kWell,
    kAsk,     // The caller must ask the peer for a sign of life.
    kBroken,  // The bytes that this side sends do not arrive.
    kSilent,  // The bytes that this side sends arrive, but the peer does not answer.
  };

  explicit LinkPulse(PulseOptions options) : options_(options) {}

  bool IsNew(uint64_t read) const { return read != read_; }
  Verdict Look(const Seen& seen);
  // Call this after sending any frame other than a keep-alive (a sign of life). It shortens the
  // pause until the next check of whether the link still works.
  void OnSent() { pause_ = kPulseLook; }
  // Returns the time until the next check. Sending a frame before then makes the check come sooner.
  absl::Duration wait() const { return asked_ ? kPulseLook : pause_; }

 private:
  const PulseOptions options_;
  absl::Duration pause_ = kPulseLook;
  uint64_t read_ = 0;
  uint64_t acknowledged_ = 0;
  bool asked_ = false;
  // How long this side has waited for a sign of life. Grows with each check.
  absl::Duration silence_ = absl::ZeroDuration();
};

}  // namespace troupe
