// ArgumentHash(): a hash of the method and the parameters of a call. A shard compares these
// hashes to notice if a replayed call, or a retry with an idempotency key, has other arguments than
// the first time (docs/channels.md C11, C19).
//
// Pure. It finds mistakes, and does not resist attacks. Source: the mixing step of Wang Yi, wyhash.
#pragma once

#include <cstdint>
#include <optional>

#include "troupe/rpc/payload.h"

namespace troupe {

uint64_t ArgumentHash(uint64_t interface_id, uint16_t method_id, const Payload& params);

// An ArgumentHash() that is only computed when value() is called, and until then keeps the
// parameters alive. It can also hold a checksum that the caller has given.
class LazyChecksum {
 public:
  LazyChecksum(uint64_t value = 0) : number_(value) {}
  LazyChecksum(uint64_t interface_id, uint16_t method_id, const Payload& params)
      : params_(params), number_(interface_id), method_id_(method_id) {}

  uint64_t value() const {
    return method_id_ ? ArgumentHash(number_, *method_id_, params_) : number_;
  }
  size_t held_bytes() const { return params_.size_bytes(); }

 private:
  Payload params_;
  uint64_t number_;  // The id of the interface if method_id_ is set, and otherwise the checksum.
  std::optional<uint16_t> method_id_;
};

}  // namespace troupe
