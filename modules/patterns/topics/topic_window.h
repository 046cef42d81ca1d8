// TopicWindow: limits the calls that a topic has told to one actor, and that have not run yet.
//
// Pure. Twice in each window, a call asks for a receipt (docs/channels.md, C21). A receipt can be
// lost with its shard. So a full window lets one more call pass now and then, like the probes of
// TCP.
#pragma once

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"

namespace troupe {

struct TopicWindow {
  static constexpr uint64_t kBytes = 64 << 10;
  static constexpr uint64_t kCalls = 64;
  static constexpr absl::Duration kFirstProbe = absl::Seconds(4);
  static constexpr uint64_t kDoublingsMax = 8;

  uint64_t told_bytes = 0;
  uint64_t confirmed_bytes = 0;
  int64_t asked_ms = 0;  // For a receipt, by the wall clock.
  uint64_t probes = 0;

  bool full() const { return told_bytes - confirmed_bytes >= kBytes; }
  bool Admits(absl::Time now) const {
    return !full() || absl::AbsDuration(now - absl::FromUnixMillis(asked_ms)) >=
                          kFirstProbe * (1 << std::min(probes, kDoublingsMax));
  }
  // Returns true if the call must ask for a receipt.
  bool Add(absl::Time now, uint64_t bytes) {
    const bool probe = full();
    const uint64_t half = told_bytes / (kBytes / 2);
    told_bytes += std::max(bytes, kBytes / kCalls);
    probes = probe ? probes + 1 : 0;
    if (!probe && told_bytes / (kBytes / 2) == half) return false;
    asked_ms = absl::ToUnixMillis(now);
    return true;
  }
  void Confirm(uint64_t bytes) { confirmed_bytes = std::clamp(bytes, confirmed_bytes, told_bytes); }
};

}  // namespace troupe
