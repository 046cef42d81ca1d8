// Varints: numbers in as few bytes as they need, from 1 to 10. Each byte has seven bits of the
// number, the lowest first, and its highest bit says whether another byte follows (LEB128).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe {

inline constexpr size_t kVarintBytesMax = 10;

// Writes the numbers from `out` on, and returns where they end.
inline char* PutVarint(char* out, uint64_t number) {
  for (; number >= 0x80; number >>= 7) *out++ = static_cast<char>(number | 0x80);
  *out = static_cast<char>(number);
  return out + 1;
}
inline char* PutVarints(char* out, auto... numbers) {
  ((out = PutVarint(out, numbers)), ...);
  return out;
}

// Reads varints, and the bytes between them, from input that nobody has checked. Once the input has
// ended too early, all results are zero or empty. So the caller need ask ok() only at the end.
class VarintReader {
 public:
  explicit VarintReader(std::string_view in) : at_(in.data()), end_(in.data() + in.size()) {}

  [[gnu::always_inline]] uint64_t Number() {
    if (at_ != end_ && static_cast<int8_t>(*at_) >= 0) [[likely]]
      return static_cast<uint8_t>(*at_++);
    uint64_t number = 0;
    for (int shift = 0; at_ != end_ && shift < 64; shift += 7) {
      const auto byte = static_cast<uint8_t>(*at_++);
      number |= uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) return number;
    }
    Fail();
    return 0;
  }
  [[gnu::always_inline]] std::string_view Bytes(uint64_t size) {
    if (size > rest().size()) [[unlikely]] {
      Fail();
      return {};
    }
    at_ += size;
    return {at_ - size, size};
  }

  bool ok() const { return ok_; }
  std::string_view rest() const { return {at_, static_cast<size_t>(end_ - at_)}; }

 private:
  void Fail() {
    at_ = end_;
    ok_ = false;
  }

  const char* at_;
  const char* end_;
  bool ok_ = true;
};

}  // namespace troupe
