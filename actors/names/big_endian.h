// BigEndian: writes numbers as bytes, the most significant byte first. If two numbers are written
// with the same width, their bytes are sorted like the numbers.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace troupe {

static_assert(std::endian::native == std::endian::little, "These functions swap the bytes");

// Overwrites the `width` bytes at `out`, which are at most 8.
inline void SetBigEndian(char* out, uint64_t number, size_t width) {
  const uint64_t swapped = __builtin_bswap64(number);
  std::memcpy(out, reinterpret_cast<const char*>(&swapped) + 8 - width, width);
}

// Returns the number as 8 bytes.
inline std::string ToBigEndian(uint64_t number) {
  std::string out(8, '\0');
  SetBigEndian(out.data(), number, out.size());
  return out;
}

// Of more than 8 bytes, only the last 8 count.
inline uint64_t FromBigEndian(std::string_view bytes) {
  uint64_t number = 0;
  if (bytes.size() >= 8) {
    std::memcpy(&number, bytes.data() + bytes.size() - 8, 8);
    return __builtin_bswap64(number);
  }
#pragma GCC unroll 4
  for (size_t i = 0; i < bytes.size(); ++i) number = number << 8 | static_cast<uint8_t>(bytes[i]);
  return number;
}

}  // namespace troupe
