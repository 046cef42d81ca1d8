#include "troupe/compute/blobs/blob_intake.h"

#include <algorithm>

#include "troupe/compute/blob_files.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

// A piece has up to 1 MiB. One Blobs object sends up to 16 pieces to a node at a time.
constexpr size_t kPiecesMax = 128;
constexpr size_t kPiecesMin = 8;
constexpr uint64_t kMemoryPerPiece = 16 << 20;
constexpr size_t kBlobConnectionsMax = 4096;  // Further dialers are closed, and try again.
// While other senders wait for memory, a sender is cut off unless it sends this many bytes in each
// period. Even on a 100 Mbit/s network, all senders can do that at once. The period is shorter than
// the 5 s after which a waiting sender gives up.
constexpr uint64_t kBlobSenderBytesMin = 64 << 10;
constexpr auto kBlobSenderPeriod = 2 * kj::SECONDS;

Task<void> ReadSumsAndBytes(BlobWire& wire, std::span<uint64_t> sums, std::span<std::byte> bytes) {
  auto reading_sums = wire.Read(std::as_writable_bytes(sums));
  co_await reading_sums;
  auto reading_bytes = wire.Read(bytes);
  co_await reading_bytes;
}

}  // namespace

BlobIntake::BlobIntake(kj::Timer& timer, uint64_t memory_bytes)
    : timer_(timer),
      pieces_max_(memory_bytes == 0 ? kPiecesMax
                                    : std::clamp<size_t>(memory_bytes / kMemoryPerPiece, kPiecesMin,
                                                         kPiecesMax)) {}

BlobIntake::Share::Share(size_t quarters, size_t pieces_max)
    : connections_max(kBlobConnectionsMax / 4 * quarters),
      of_nodes(pieces_max / 4 * quarters),
      of_clients(pieces_max / 4 * quarters) {}

BlobIntake::Seat::Seat(BlobIntake& intake, Shares::iterator share)
    : intake_(intake), share_(share) {
  ++intake_.connections_;
  ++share_->second.connections;
}

BlobIntake::Seat::~Seat() {
  --intake_.connections_;
  if (--share_->second.connections == 0) intake_.shares_.erase(share_);
}

std::unique_ptr<BlobIntake::Seat> BlobIntake::Admit(const std::string& peer) {
  if (connections_ == kBlobConnectionsMax) return nullptr;
  // One peer address may use a quarter of the connections and the memory. A whole IPv6 network
  // counts as one address. It gets three quarters, because all nodes of the cluster may be in it.
  const size_t quarters = peer.starts_with('[') ? 3 : 1;
  const auto share = shares_.try_emplace(CountedPart(peer), quarters, pieces_max_).first;
  if (share->second.connections == share->second.connections_max) return nullptr;
  return std::make_unique<Seat>(*this, share);
}

Task<BlobIntake::Arrived> BlobIntake::Receive(Seat& seat, BlobWire& wire, uint64_t offset,
                                              uint64_t size) {
  Share& share = seat.share_->second;
  Turnstile& of_address = wire.peer_may_be_node() ? share.of_nodes : share.of_clients;
  Turnstile& of_all = wire.peer_may_be_node() ? pieces_of_nodes_ : pieces_of_clients_;
  Arrived arrived;
  auto first = of_address.Enter();
  arrived.passes.first = co_await first;
  auto second = of_all.Enter();
  arrived.passes.second = co_await second;

  const auto buffer = NewByteBuffer(size);
  if (buffer == nullptr) co_await Fail(Overloaded("no memory for a piece of a blob"));
  arrived.piece = {
      offset, {{buffer.get(), size}, buffer}, std::vector<uint64_t>(BlobChunksIn(size))};
  auto reading = ReadSumsAndBytes(wire, arrived.piece.sums, {buffer.get(), size})
                     .AsPromise()
                     .exclusiveJoin(WatchSender(wire, of_address, of_all));
  co_await reading;
  co_return std::move(arrived);
}

// Never resolves. Rejects if this sender is too slow while other senders wait for its memory.
Task<void> BlobIntake::WatchSender(BlobWire& wire, Turnstile& of_address, Turnstile& of_all) {
  while (true) {
    const uint64_t before = wire.read_bytes();
    auto sleep = timer_.afterDelay(kBlobSenderPeriod);
    co_await sleep;
    const bool slow = wire.read_bytes() - before < kBlobSenderBytesMin;
    if (slow && (of_address.HasQueue() || of_all.HasQueue())) {
      co_await Fail(Overloaded("the peer sends a blob too slowly, and other peers wait"));
    }
  }
}

}  // namespace troupe
