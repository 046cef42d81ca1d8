// The checksums by which a replay is compared with its history. They are stored, so they must never
// change. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "capnp/any.h"
#include "capnp/schema.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe::workflows {

uint64_t Checksum(uint64_t seed, std::string_view bytes);

// The CallFingerprint of a call, together with its callee.
class CallChecksum {
 public:
  CallChecksum(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
               capnp::AnyStruct::Reader params, std::optional<capnp::StructSchema> schema)
      : callee_(callee),
        interface_id_(interface_id),
        method_id_(method_id),
        params_(params),
        schema_(schema) {}

  // Returns the number that a cluster with this format level stores.
  uint64_t AtLevel(uint32_t format_level) const;
  // Returns true if `stored` is the number of this call at any format level.
  bool Matches(uint64_t stored) const;

 private:
  ActorId callee_;
  uint64_t interface_id_;
  uint16_t method_id_;
  capnp::AnyStruct::Reader params_;
  std::optional<capnp::StructSchema> schema_;
};

}  // namespace troupe::workflows
