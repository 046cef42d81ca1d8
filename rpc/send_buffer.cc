#include "troupe/rpc/send_buffer.h"

#include "kj/vector.h"

namespace troupe {

void SendBuffer::Append(const Payload& payload) {
  const size_t bytes = payload.size_bytes();
  if (bytes < kSharedFromBytes) return Append(payload.words().begin(), bytes);
  shared_.push_back({copied_.size(), payload});
  shared_bytes_ += bytes;
}

kj::Promise<void> SendBuffer::WriteTo(kj::AsyncOutputStream& stream) {
  if (shared_.empty()) return stream.write(copied_.data(), copied_.size());
  kj::Vector<kj::ArrayPtr<const kj::byte>> pieces(2 * shared_.size() + 1);
  size_t taken = 0;
  const auto take_until = [&](size_t end) {
    if (end > taken) pieces.add(copied_.data() + taken, end - taken);
    taken = end;
  };
  for (const Shared& shared : shared_) {
    take_until(shared.after);
    pieces.add(shared.payload.words().asBytes());
  }
  take_until(copied_.size());
  auto written = stream.write(pieces.asPtr().asConst());
  return written.attach(kj::mv(pieces));
}

void SendBuffer::Clear(size_t kept_bytes_max) {
  if (copied_.capacity() > kept_bytes_max) std::vector<kj::byte>().swap(copied_);
  copied_.clear();
  shared_.clear();
  shared_bytes_ = 0;
}

}  // namespace troupe
