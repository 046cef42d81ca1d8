// HashInput: hashes numbers and texts with SipHash-2-4, as one string of bytes.
//
// A plain value. Numbers are little-endian, so all nodes get the same hashes.
#pragma once

#include <bit>
#include <cstdint>
#include <string_view>

#include "troupe/actors/names/actor_view.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/runtime/ids.h"

namespace troupe {

class HashInput {
 public:
  HashInput(uint64_t k0, uint64_t k1)
      : v0_(k0 ^ 0x736f6d6570736575),
        v1_(k1 ^ 0x646f72616e646f6d),
        v2_(k0 ^ 0x6c7967656e657261),
        v3_(k1 ^ 0x7465646279746573) {}

  HashInput& Add(uint64_t number) {
    Compress(number);
    bytes_ += sizeof number;
    return *this;
  }
  HashInput& Add(ActorView actor) {
    Add(actor.type).Add(actor.key.size()).AddPadded(actor.key);
    return *this;
  }

  // Each of these two adds the last input and returns the hash. Do not use the object afterwards.
  uint64_t Hash(std::string_view text) {
    AddPadded(text);
    v2_ ^= 0xff;
    return Squeeze();
  }
  Id128 Hash128(ActorView actor) {
    const uint64_t first = Add(actor.type).Hash(actor.key);
    v1_ ^= 0xdd;
    return {first, Squeeze()};
  }

 private:
  void AddPadded(std::string_view text) {
    for (uint64_t word; TakeFlat(text, word);) Add(word);
    uint64_t tail = (bytes_ + text.size()) << 56;
    for (size_t i = 0; i < text.size(); ++i)
      tail |= uint64_t{static_cast<uint8_t>(text[i])} << (8 * i);
    Compress(tail);
  }
  [[gnu::always_inline]] void Round() {
    v0_ += v1_, v2_ += v3_;
    v1_ = std::rotl(v1_, 13) ^ v0_, v3_ = std::rotl(v3_, 16) ^ v2_;
    v0_ = std::rotl(v0_, 32);
    v2_ += v1_, v0_ += v3_;
    v1_ = std::rotl(v1_, 17) ^ v2_, v3_ = std::rotl(v3_, 21) ^ v0_;
    v2_ = std::rotl(v2_, 32);
  }
  void Compress(uint64_t word) {
    v3_ ^= word;
    Round(), Round();
    v0_ ^= word;
  }
  uint64_t Squeeze() {
    for (int i = 0; i < 4; ++i) Round();
    return v0_ ^ v1_ ^ v2_ ^ v3_;
  }

  uint64_t v0_, v1_, v2_, v3_;
  uint64_t bytes_ = 0;
};

}  // namespace troupe
