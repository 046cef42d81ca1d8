// SendBuffer: collects the bytes for one write to a stream.
//
// Copies small pieces into one block of memory. Large payloads are not copied, but written from
// where they are. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "kj/async-io.h"
#include "troupe/rpc/payload.h"

namespace troupe {

class SendBuffer {
 public:
  // Payloads of this size or more are not copied.
  static constexpr size_t kSharedFromBytes = 16 << 10;

  // Appends so many bytes, which the caller must write before it uses the buffer again.
  char* Extend(size_t bytes) {
    if (bytes > capacity_ - copied_bytes_) Grow(bytes);
    return copied_.get() + std::exchange(copied_bytes_, copied_bytes_ + bytes);
  }
  void Append(const void* data, size_t bytes) {
    if (bytes > 0) std::memcpy(Extend(bytes), data, bytes);
  }
  void Append(const Payload& payload) {
    if (payload.size_bytes() >= kSharedFromBytes) return Share(payload);
    Append(payload.words().begin(), payload.size_bytes());
  }

  size_t size() const { return copied_bytes_ + shared_bytes_; }

  // Writes all bytes in the order in which they were appended. The buffer must not be changed or
  // destroyed before the promise has resolved or is dropped.
  kj::Promise<void> WriteTo(kj::AsyncOutputStream& stream);
  // Empties the buffer. Keeps its memory for the next bytes, unless that is more than
  // `kept_bytes_max`.
  void Clear(size_t kept_bytes_max = 8 << 20);

 private:
  struct Shared {
    size_t after;  // The payload follows this many bytes of copied_.
    Payload payload;
  };

  void Grow(size_t more_bytes);
  void Share(const Payload& payload);

  std::unique_ptr<char[]> copied_;  // Unlike a vector, it need not clear what Extend() adds.
  size_t copied_bytes_ = 0, capacity_ = 0;
  std::vector<Shared> shared_;
  size_t shared_bytes_ = 0;
};

}  // namespace troupe
