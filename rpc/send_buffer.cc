#include "troupe/rpc/send_buffer.h"

#include <algorithm>

#include "kj/vector.h"

namespace troupe {

void SendBuffer::Grow(size_t more_bytes) {
  const size_t capacity = copied_bytes_ + std::max(copied_bytes_, more_bytes);
  auto larger = std::make_unique_for_overwrite<char[]>(capacity);
  std::copy_n(copied_.get(), copied_bytes_, larger.get());
  copied_ = std::move(larger);
  capacity_ = capacity;
}

void SendBuffer::Share(const Payload& payload) {
  shared_.push_back({copied_bytes_, payload});
  shared_bytes_ += payload.size_bytes();
}

kj::Promise<void> SendBuffer::WriteTo(kj::AsyncOutputStream& stream) {
  if (shared_.empty()) return stream.write(copied_.get(), copied_bytes_);
  kj::Vector<kj::ArrayPtr<const kj::byte>> pieces(2 * shared_.size() + 1);
  size_t taken = 0;
  const auto take_until = [&](size_t end) {
    if (end > taken) pieces.add(kj::arrayPtr(copied_.get() + taken, end - taken).asBytes());
    taken = end;
  };
  for (const Shared& shared : shared_) {
    take_until(shared.after);
    pieces.add(shared.payload.words().asBytes());
  }
  take_until(copied_bytes_);
  auto written = stream.write(pieces.asPtr().asConst());
  return written.attach(kj::mv(pieces));
}

void SendBuffer::Clear(size_t kept_bytes_max) {
  if (capacity_ > kept_bytes_max) {
    copied_.reset();
    capacity_ = 0;
  }
  copied_bytes_ = 0;
  shared_.clear();
  shared_bytes_ = 0;
}

}  // namespace troupe
