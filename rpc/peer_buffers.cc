#include "troupe/rpc/peer_buffers.h"

#include <algorithm>
#include <utility>

#include "troupe/rpc/limits.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr auto kSlowTransfer = 1 * kj::SECONDS;

}  // namespace

kj::Promise<void> PeerBuffers::Transfer::Ended() {
  auto paf = kj::newPromiseAndFulfiller<void>();
  end_ = kj::mv(paf.fulfiller);
  return kj::mv(paf.promise);
}

void PeerBuffers::Change(Transfer& transfer, size_t bytes) {
  if (!Counts(bytes) || transfer.ended_) bytes = 0;
  const size_t before = std::exchange(transfer.bytes_, bytes);
  room_.held_bytes += bytes - before;
  if (bytes == 0) counted_.erase(transfer.number_);
  if (bytes <= before) return;
  if (before == 0) {
    transfer.number_ = ++last_number_;
    transfer.since_ = timer_.now();
    counted_[transfer.number_] = &transfer;
    if (!std::exchange(watching_, true)) watch_ = Watch().eagerlyEvaluate(nullptr);
  }
  while (room_.held_bytes > room_.most_bytes && !counted_.empty()) EndOldest();
}

void PeerBuffers::EndOldest() {
  Transfer& oldest = *counted_.begin()->second;
  oldest.ended_ = true;
  Change(oldest, 0);
  ++room_.ended;
  oldest.end_->reject(
      Overloaded("the transfer was ended to make room for others, because it was too slow"));
}

// Ends slow transfers before the room is completely full. An event loop can end only its own
// transfers, so it must leave room for the other loops.
kj::Promise<void> PeerBuffers::Watch() {
  return timer_.afterDelay(kSlowTransfer / 2).then([this]() -> kj::Promise<void> {
    const size_t most = room_.most_bytes;
    while (!counted_.empty() && room_.held_bytes > most - std::min(most / 2, kFrameBytesMax) &&
           timer_.now() - counted_.begin()->second->since_ >= kSlowTransfer) {
      EndOldest();
    }
    watching_ = !counted_.empty();
    return watching_ ? Watch() : kj::READY_NOW;
  });
}

}  // namespace troupe
