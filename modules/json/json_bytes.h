// The inner loop of the writer over the bytes of a JSON string. Pure.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace troupe {

// Whether a byte is printable ASCII that stands for itself in a JSON string.
inline bool IsPlainInJson(char byte) {
  return byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\';
}

// Copies bytes up to the first that is not IsPlainInJson(), and returns their number. It may copy
// some more, so `out` must have room for all.
inline size_t CopyPlainJson(const char* in, const char* end, char* out) {
  // The compiler makes SSE2 or NEON of this type.
  using Block = int8_t __attribute__((vector_size(16)));
  const auto size = static_cast<size_t>(end - in);
  size_t done = 0;
  for (; size - done >= sizeof(Block); done += sizeof(Block)) {
    Block block;
    std::memcpy(&block, in + done, sizeof block);
    std::memcpy(out + done, &block, sizeof block);
    // The bytes from 0x80 on are negative.
    const auto stops = (block < ' ') | (block == 0x7f) | (block == '"') | (block == '\\');
    uint64_t halves[2];
    std::memcpy(halves, &stops, sizeof halves);
    if ((halves[0] | halves[1]) == 0) continue;
    if constexpr (std::endian::native != std::endian::little) break;
    return done +
           (halves[0] != 0 ? std::countr_zero(halves[0]) / 8 : 8 + std::countr_zero(halves[1]) / 8);
  }
  for (; done < size && IsPlainInJson(in[done]); ++done) out[done] = in[done];
  return done;
}

}  // namespace troupe
