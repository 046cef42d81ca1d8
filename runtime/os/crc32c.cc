#include "troupe/runtime/os/crc32c.h"

#include <array>
#include <cstring>

namespace troupe {

namespace {

constexpr size_t kCrcStepBytes = 16;

// Table n gives the effect on the checksum of a byte that is followed by n more bytes. So the
// lookups of one step do not wait for each other ("slicing": Kounavis and Berry, 2005).
constexpr auto kCrcTables = [] {
  std::array<std::array<uint32_t, 256>, kCrcStepBytes> tables{};
  for (uint32_t i = 0; i < 256; ++i) {
    uint32_t crc = i;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) ? 0x82f63b78u : 0u);
      table[i] = crc;
    }
  }
  return tables;
}();

#if defined(__x86_64__)
// Ten times as fast as the tables, which matters because all durable changes are checksummed.
[[gnu::target("sse4.2")]] uint32_t CrcByProcessor(std::span<const std::byte> bytes, uint64_t crc) {
  const std::byte* at = bytes.data();
  const std::byte* const end = at + bytes.size();
#pragma GCC unroll 4
  for (uint64_t word; end - at >= 8; at += 8) {
    std::memcpy(&word, at, 8);
    crc = __builtin_ia32_crc32di(crc, word);
  }
  for (; at < end; ++at)
    crc = __builtin_ia32_crc32qi(static_cast<uint32_t>(crc), static_cast<uint8_t>(*at));
  return static_cast<uint32_t>(crc);
}
#endif

}  // namespace

uint32_t Crc32c(std::span<const std::byte> bytes, uint32_t seed) {
  uint32_t crc = ~seed;
#if defined(__x86_64__)
  if (__builtin_cpu_supports("sse4.2")) return ~CrcByProcessor(bytes, crc);
#endif
  for (; bytes.size() >= kCrcStepBytes; bytes = bytes.subspan(kCrcStepBytes)) {
    uint32_t next = 0;
#pragma GCC unroll 16
    for (size_t i = 0; i < kCrcStepBytes; ++i, crc >>= 8)
      next ^= kCrcTables[kCrcStepBytes - 1 - i][(crc ^ static_cast<uint32_t>(bytes[i])) & 0xff];
    crc = next;
  }
  for (std::byte b : bytes)
    crc = (crc >> 8) ^ kCrcTables[0][(crc ^ static_cast<uint32_t>(b)) & 0xff];
  return ~crc;
}

}  // namespace troupe
