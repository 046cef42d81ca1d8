// HashInput: collects numbers and texts, and hashes their bytes with SipHash-2-4.
//
// A plain value. Needs no heap memory for short inputs, because every call needs several hashes.
// Numbers are little-endian on every computer, so all nodes get the same hashes.
#pragma once

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "troupe/actors/names/actor_id.h"

namespace troupe {

class HashInput {
 public:
  HashInput& Add(uint64_t number) {
    char bytes[8];
#pragma GCC unroll 8
    for (int i = 0; i < 8; ++i) bytes[i] = static_cast<char>(number >> (8 * i));
    return Add(std::string_view(bytes, sizeof bytes));
  }
  HashInput& Add(std::string_view text) {
    if (size_ + text.size() > sizeof short_) {
      if (long_.empty()) long_.assign(short_, size_);
      long_ += text;
    } else if (!text.empty()) {
      std::memcpy(short_ + size_, text.data(), text.size());
    }
    size_ += text.size();
    return *this;
  }
  HashInput& Add(const ActorId& actor) {
    return Add(actor.type).Add(actor.key.size()).Add(std::string_view(actor.key));
  }

  uint64_t Hash(uint64_t k0, uint64_t k1) const {
    const char* const bytes = long_.empty() ? short_ : long_.data();
    return SipHash24(k0, k1, {reinterpret_cast<const unsigned char*>(bytes), size_});
  }

 private:
  char short_[160];
  std::string long_;  // Has all bytes if they do not fit into short_. Otherwise empty.
  size_t size_ = 0;
};

}  // namespace troupe
