#include "troupe/actors/calls/argument_hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "troupe/actors/names/actor_id.h"

namespace troupe {
namespace {

constexpr uint64_t kArgumentKey[2] = {0x74726f7570652061ull, 0x7267756d656e7473ull};

}  // namespace

uint64_t ArgumentHash(HashFunction function, uint64_t interface_id, uint16_t method_id,
                      const Payload& params) {
  const auto bytes = params.words().asBytes();
  const uint64_t hash =
      function == HashFunction::kXxh3
          ? XXH3_64bits(bytes.begin(), bytes.size())
          : SipHash24(kArgumentKey[0], kArgumentKey[1], {bytes.begin(), bytes.size()});
  return hash ^ (interface_id * 0x9E3779B97F4A7C15ull) ^ method_id;
}

}  // namespace troupe
