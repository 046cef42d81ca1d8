// Fnv1a(): a hash of a text that is the same in every program, unlike std::hash and absl::Hash.
//
// Its values are sent and stored, so they must never change. It is easy to find texts that collide,
// so use SipHash or HashedId() for texts that an attacker may choose. Source: Fowler, Noll & Vo,
// "The FNV Non-Cryptographic Hash Algorithm", with 64 bits.
#pragma once

#include <cstdint>
#include <string_view>

namespace troupe {

// With the seed 0, this is the standard hash.
constexpr uint64_t Fnv1a(std::string_view text, uint64_t seed = 0) {
  uint64_t hash = 0xcbf29ce484222325 ^ seed;
  for (const char byte : text) hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
  return hash;
}

}  // namespace troupe
