#include "troupe/actors/calls/argument_hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace troupe {

uint64_t ArgumentHash(uint64_t interface_id, uint16_t method_id, const Payload& params) {
  const auto bytes = params.words().asBytes();
  return XXH3_64bits(bytes.begin(), bytes.size()) ^ (interface_id * 0x9E3779B97F4A7C15ull) ^
         method_id;
}

}  // namespace troupe
