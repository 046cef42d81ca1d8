// SendBuffer: collects the bytes for one write to a stream.
//
// Copies small pieces into one block of memory. Large payloads are not copied, but written from
// where they are. Not thread-safe.
#pragma once

#include <cstddef>
#include <vector>

#include "kj/async-io.h"
#include "troupe/rpc/payload.h"

namespace troupe {

class SendBuffer {
 public:
  // Payloads of this size or more are not copied.
  static constexpr size_t kSharedFromBytes = 16 << 10;

  void Append(const void* data, size_t bytes) {
    const auto* from = static_cast<const kj::byte*>(data);
    copied_.insert(copied_.end(), from, from + bytes);
  }
  void Append(const Payload& payload);

  size_t size() const { return copied_.size() + shared_bytes_; }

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

  std::vector<kj::byte> copied_;
  std::vector<Shared> shared_;
  size_t shared_bytes_ = 0;
};

}  // namespace troupe
