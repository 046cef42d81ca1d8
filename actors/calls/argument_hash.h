// ArgumentHash(): a hash of the method and the parameters of a call. By it, a shard notices
// if a step or a key comes again with other arguments (docs/channels.md C11, C19).
//
// Pure. It finds mistakes, and does not resist attacks. Source: the mixing step of Wang Yi, wyhash.
#pragma once

#include <cstdint>
#include <optional>

#include "troupe/rpc/payload.h"

namespace troupe {

uint64_t ArgumentHash(uint64_t interface_id, uint16_t method_id, const Payload& params);

// An ArgumentHash() that is only computed if somebody asks for it. Keeps the parameters alive.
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
  uint64_t number_;  // The id of the interface if there is a method, and else the value.
  std::optional<uint16_t> method_id_;
};

}  // namespace troupe
