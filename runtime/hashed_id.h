// HashedId(): the first half of the SHA-256 of a text. Nobody can find a text for a given id.
#pragma once

#include <openssl/sha.h>

#include <string_view>

#include "troupe/runtime/ids.h"

namespace troupe {

inline Id128 HashedId(std::string_view text) {
  uint64_t digest[SHA256_DIGEST_LENGTH / sizeof(uint64_t)];
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
         reinterpret_cast<unsigned char*>(digest));
  return {digest[0], digest[1]};
}

}  // namespace troupe
