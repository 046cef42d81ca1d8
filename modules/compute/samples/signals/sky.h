// The data of the signal search: chunks of noise, of which a few contain a weak tone.
//
// The tone is much weaker than the noise, so only the spectrum of a chunk shows it. A chunk is
// computed from its number, so the sample needs no data file.
#pragma once

#include <cstdint>
#include <optional>

namespace troupe::samples {

inline constexpr uint32_t kChunks = 1500;
inline constexpr uint32_t kChunkSamples = 8192;

// The strongest frequency in a chunk of data. The results of different volunteers are compared byte
// by byte. So this struct has no padding, and the power is rounded.
struct Peak {
  // Noise alone reaches a power of 30 about once in a million searches of all chunks.
  bool is_signal() const { return power_tenths >= 300; }
  friend bool operator==(const Peak&, const Peak&) = default;

  uint32_t frequency;     // In cycles per chunk.
  uint32_t power_tenths;  // The mean power of the noise is 1.
};

// Returns the frequency of the tone in this chunk, if it has one.
std::optional<uint32_t> PlantedFrequency(uint32_t chunk);

Peak SearchChunk(uint32_t chunk);

}  // namespace troupe::samples
