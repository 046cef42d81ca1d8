// BigEndian: writes numbers as bytes, the most significant byte first. If two numbers are written
// with the same width, their bytes are sorted like the numbers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace troupe {

// Overwrites the `width` bytes at `out`.
inline void SetBigEndian(char* out, uint64_t number, size_t width) {
  for (size_t i = 0; i < width; ++i) out[i] = static_cast<char>(number >> (8 * (width - 1 - i)));
}

// Returns the number as 8 bytes.
inline std::string ToBigEndian(uint64_t number) {
  std::string out(8, '\0');
  SetBigEndian(out.data(), number, out.size());
  return out;
}

inline uint64_t FromBigEndian(std::string_view bytes) {
  uint64_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

}  // namespace troupe
