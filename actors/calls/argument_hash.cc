#include "troupe/actors/calls/argument_hash.h"

#include <cstring>

namespace troupe {
namespace {

constexpr uint64_t kOdd[] = {0x9E3779B97F4A7C15, 0xA0761D6478BD642F};

// Mixes two numbers by multiplying them. The factors themselves are mixed in, too, because
// otherwise a factor of zero would erase the other one.
uint64_t Fold(uint64_t a, uint64_t b) {
  __extension__ const auto product = static_cast<unsigned __int128>(a) * b;
  return a ^ b ^ static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64);
}

}  // namespace

uint64_t ArgumentHash(uint64_t interface_id, uint16_t method_id, const Payload& params) {
  const auto words = params.words();
  const auto word = [&words](size_t index) {
    uint64_t out = 0;
    if (index < words.size()) std::memcpy(&out, &words[index], sizeof out);
    return out;
  };
  uint64_t hash = Fold(interface_id ^ kOdd[0], (words.size() << 16 | method_id) ^ kOdd[1]);
  for (size_t i = 0; i < words.size(); i += 2) hash = Fold(word(i) ^ kOdd[0], word(i + 1) ^ hash);
  return hash;
}

}  // namespace troupe
