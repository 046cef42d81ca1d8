// ArgumentHash(): a hash of a method and the bytes of a message. It is for content that has no
// schema, and is the form in which format level 1 stores a CallFingerprint.
//
// Pure. It finds mistakes, and does not resist attacks. Source: the mixing step of Wang Yi, wyhash.
#pragma once

#include <cstdint>

#include "troupe/rpc/payload.h"

namespace troupe {

uint64_t ArgumentHash(uint64_t interface_id, uint16_t method_id, const Payload& params);

}  // namespace troupe
