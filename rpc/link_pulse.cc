#include "troupe/rpc/link_pulse.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// A link counts as broken when the kernel has retransmitted the same bytes this many times, which
// takes more than a second. A network that only sometimes loses packets causes fewer
// retransmissions.
constexpr int kRetransmitsMax = 3;

}  // namespace

LinkPulse::Verdict LinkPulse::Look(const Seen& seen) {
  if (std::exchange(read_, seen.read) != seen.read) {
    if (asked_) pause_ = std::min(2 * pause_, options_.idle);
    asked_ = false;
    return Verdict::kWell;
  }
  if (seen.delivery.retransmits >= kRetransmitsMax) return Verdict::kBroken;
  // If the peer's TCP has acknowledged more bytes since the last check, the link still works, so
  // restart the timeout. Our request for a sign of life may still be queued behind a large frame,
  // so that the peer could not answer it yet.
  const uint64_t before = std::exchange(acknowledged_, seen.delivery.acknowledged);
  if (!asked_ || acknowledged_ != before) silence_ = absl::ZeroDuration();
  if (!std::exchange(asked_, true)) return Verdict::kAsk;
  silence_ += kPulseLook;
  return silence_ > options_.silent ? Verdict::kSilent : Verdict::kWell;
}

}  // namespace troupe
