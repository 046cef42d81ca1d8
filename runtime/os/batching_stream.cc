#include "troupe/runtime/os/batching_stream.h"

#include <sys/ioctl.h>

#include <algorithm>
#include <cstring>

#include "kj/debug.h"

namespace troupe {
namespace {

// Bounds the buffer of each direction. From 128 KiB on, malloc() would ask the kernel for it.
constexpr size_t kStreamBatchBytes = 120 << 10;
constexpr size_t kTlsPieceBytes = 8 << 10;

}  // namespace

void BatchingStream::ReadAhead() {
  KJ_IF_MAYBE (fd, socket_->getFd()) ahead_fd_ = *fd;
}

kj::Promise<size_t> BatchingStream::tryRead(void* buffer, size_t min_bytes, size_t max_bytes) {
  KJ_REQUIRE(min_bytes <= 1, "TLS takes as many bytes as there are");
  if (unread_.size() > 0) return TakeUnread(buffer, max_bytes);
  // Only bytes that have arrived get a buffer, so no read waits with one.
  const size_t waiting = flowing_ ? WaitingBytes() : 0;
  if (waiting <= max_bytes) {
    return socket_->tryRead(buffer, 1, max_bytes).then([this, max_bytes](size_t size) {
      flowing_ = size == max_bytes;
      return size;
    });
  }
  ahead_ = kj::heapArray<kj::byte>(std::min(waiting, kStreamBatchBytes));
  auto read = socket_->tryRead(ahead_.begin(), 1, ahead_.size());
  return read.then([this, buffer, max_bytes](size_t size) {
    unread_ = ahead_.slice(0, size);
    return TakeUnread(buffer, max_bytes);
  });
}

size_t BatchingStream::WaitingBytes() const {
  int bytes = 0;
  if (ahead_fd_ < 0 || ::ioctl(ahead_fd_, FIONREAD, &bytes) != 0) return 0;
  return static_cast<size_t>(bytes);
}

size_t BatchingStream::TakeUnread(void* buffer, size_t max_bytes) {
  const size_t size = std::min(unread_.size(), max_bytes);
  std::memcpy(buffer, unread_.begin(), size);
  unread_ = unread_.slice(size, unread_.size());
  if (unread_.size() == 0) ahead_ = nullptr;
  return size;
}

kj::Promise<void> BatchingStream::Expect(size_t bytes) {
  auto sent = kj::newPromiseAndFulfiller<void>();
  expected_bytes_ = bytes;
  sent_ = kj::mv(sent.fulfiller);
  return kj::mv(sent.promise);
}

kj::Promise<void> BatchingStream::write(const void* buffer, size_t size) {
  if (!expecting() && held_.empty()) return socket_->write(buffer, size);
  const auto piece = kj::arrayPtr(static_cast<const kj::byte*>(buffer), size);
  return write(kj::arrayPtr(&piece, 1));
}

kj::Promise<void> BatchingStream::write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) {
  if (!expecting() && held_.empty()) return socket_->write(pieces);
  if (held_.empty()) held_.reserve(std::min(expected_bytes_ + kTlsPieceBytes, kStreamBatchBytes));
  for (const auto piece : pieces) {
    held_.addAll(piece);
    expected_bytes_ -= std::min(expected_bytes_, piece.size());
  }
  if (expecting() && held_.size() + kTlsPieceBytes <= kStreamBatchBytes) return kj::READY_NOW;
  return SendHeld();
}

kj::Promise<void> BatchingStream::SendHeld() {
  auto written = socket_->write(held_.begin(), held_.size());
  return written.attach(kj::mv(held_))
      .then(
          [this] {
            if (expected_bytes_ == 0) sent_->fulfill();
          },
          [this](kj::Exception&& error) {
            sent_->reject(kj::cp(error));
            kj::throwFatalException(kj::mv(error));
          });
}

}  // namespace troupe
