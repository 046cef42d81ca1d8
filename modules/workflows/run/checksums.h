// The checksums by which a replay is compared with its history. They are stored, so they must never
// change. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "capnp/any.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe::workflows {

uint64_t Checksum(uint64_t seed, std::string_view bytes);

// Fields that are empty or have their default do not count. So the checksum stays the same if the
// method gets a further parameter while a workflow waits.
uint64_t ChecksumOfCall(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
                        capnp::AnyStruct::Reader params);

}  // namespace troupe::workflows
