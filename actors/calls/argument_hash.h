// ArgumentHash(): a hash of the method and the parameters of a call. It is part of the call's
// record, so that an actor notices if an id comes again with other arguments (P6.3).
//
// Pure functions. Sources: Aumasson and Bernstein, SipHash; Collet, XXH3.
#pragma once

#include <cstddef>
#include <cstdint>

#include "troupe/rpc/payload.h"

namespace troupe {

enum class HashFunction : uint8_t {
  kSipHash,  // Every version of troupe knows it.
  kXxh3,     // Ten times as fast on large inputs. Needs featureXxh3 (wire.capnp).
};

// Smaller parameters are always hashed with SipHash.
inline constexpr size_t kXxh3FromBytes = 1024;

uint64_t ArgumentHash(HashFunction function, uint64_t interface_id, uint16_t method_id,
                      const Payload& params);

}  // namespace troupe
