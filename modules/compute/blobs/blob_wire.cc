#include "troupe/compute/blobs/blob_wire.h"

#include "kj/vector.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// After reading this many bytes, a reader yields to the event loop. Otherwise a fast sender, whose
// socket always has data, would starve the other sockets.
constexpr uint64_t kBlobYieldBytes = 4 << 20;
constexpr uint64_t kBlobReadCostMin = 16 << 10;  // A small read counts as this many bytes.

}  // namespace

Task<size_t> BlobWire::ReadSome(std::span<std::byte> into) {
  if (cost_since_yield_ >= kBlobYieldBytes) {
    cost_since_yield_ = 0;
    auto yield = host_.timer().afterDelay(0 * kj::SECONDS);
    co_await yield;
  }
  auto reading = connection_.stream->tryRead(into.data(), 1, into.size());
  const size_t size = co_await reading;
  if (size == 0) co_await Fail(Disconnected("the connection was closed"));
  read_bytes_ += size;
  cost_since_yield_ += std::max<uint64_t>(size, kBlobReadCostMin);
  co_return size;
}

Task<void> BlobWire::Read(std::span<std::byte> into) {
  while (!into.empty()) {
    auto reading = ReadSome(into);
    const size_t size = co_await reading;
    into = into.subspan(size);
  }
}

kj::Promise<void> BlobWire::Write(Bytes first, Bytes second, Bytes third) {
  kj::Vector<kj::ArrayPtr<const kj::byte>> parts(3);
  for (const Bytes part : {first, second, third}) {
    if (!part.empty()) parts.add(reinterpret_cast<const kj::byte*>(part.data()), part.size());
  }
  auto writing = connection_.stream->write(parts.asPtr());
  return writing.attach(kj::mv(parts));
}

Task<BlobVerdict> BlobWire::ReadVerdict() {
  BlobReply reply;
  auto reading = Read(BlobMessageBytes(reply));
  co_await reading;
  if (reply.text_bytes > kBlobReplyTextBytesMax || reply.answer > BlobAnswer::kForbidden) {
    co_await Fail(Disconnected("the answer is not one of the blob protocol"));
  }
  BlobVerdict verdict{reply.answer, std::string(reply.text_bytes, ' '), reply.map_version};
  if (reply.text_bytes > 0) {
    auto text = Read(std::as_writable_bytes(std::span(verdict.text)));
    co_await text;
  }
  co_return verdict;
}

Task<void> BlobWire::WriteVerdict(BlobVerdict verdict, Bytes first, Bytes second) {
  verdict.text.resize(std::min<size_t>(verdict.text.size(), kBlobReplyTextBytesMax));
  const BlobReply reply{verdict.map_version, static_cast<uint32_t>(verdict.text.size()),
                        verdict.answer};
  verdict.text.insert(0, reinterpret_cast<const char*>(&reply), sizeof reply);
  auto writing = Write(std::as_bytes(std::span(verdict.text)), first, second);
  co_await writing;
}

absl::Duration BlobWire::Silence(absl::Duration period, uint64_t bytes_min) {
  const uint64_t sent =
      is_open() ? host_.network().DeliveryOf(*connection_.socket).acknowledged : 0;
  const bool moved = read_bytes_ + sent - moved_bytes_ >= bytes_min;
  if (moved) moved_bytes_ = read_bytes_ + sent;
  silence_ = moved ? absl::ZeroDuration() : silence_ + period;
  return silence_ - excused_;
}

}  // namespace troupe
