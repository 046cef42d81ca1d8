// The inner loops over the bytes of JSON strings, for the parser and the writer. Pure.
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

struct Utf8Sequence {
  bool is_valid;
  size_t bytes;  // If it is not valid: the number of bytes before the one that is wrong or missing.
};

// Checks the character that begins at `in` with a byte from 0x80 on. Source: RFC 3629, section 4.
inline Utf8Sequence CheckUtf8Sequence(const char* in, const char* end) {
  const auto has = [in, end](ptrdiff_t i, uint8_t low, uint8_t high) {
    return i < end - in && static_cast<uint8_t>(in[i]) >= low &&
           static_cast<uint8_t>(in[i]) <= high;
  };
  const auto first = static_cast<uint8_t>(*in);
  if (first < 0xc2 || first > 0xf4) return {false, 0};
  if (first < 0xe0) return has(1, 0x80, 0xbf) ? Utf8Sequence{true, 2} : Utf8Sequence{false, 1};
  // The range of the second byte excludes overlong forms, surrogates, and codes beyond U+10FFFF.
  const uint8_t low = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
  const uint8_t high = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
  if (!has(1, low, high)) return {false, 1};
  if (!has(2, 0x80, 0xbf)) return {false, 2};
  if (first < 0xf0) return {true, 3};
  return has(3, 0x80, 0xbf) ? Utf8Sequence{true, 4} : Utf8Sequence{false, 3};
}

}  // namespace troupe
