#include "sky.h"

#include <cmath>
#include <complex>
#include <numbers>
#include <random>
#include <vector>

namespace troupe::samples {
namespace {

using Wave = std::vector<std::complex<double>>;

constexpr double kToneAmplitude = 0.19;  // The noise has a standard deviation of 1.
constexpr double kTurn = 2 * std::numbers::pi;

Wave ReceiveChunk(uint32_t chunk) {
  std::mt19937_64 random(chunk);  // The standard fixes its numbers, but not those of distributions.
  const auto tone = PlantedFrequency(chunk);
  Wave wave(kChunkSamples);
  for (uint32_t i = 0; i < kChunkSamples; ++i) {
    const double uniform = static_cast<double>(random() >> 11) * 0x1p-53;
    wave[i] = (uniform - 0.5) * std::sqrt(12.0);
    if (tone) wave[i] += kToneAmplitude * std::sin(kTurn * *tone * i / kChunkSamples);
  }
  return wave;
}

// The fast Fourier transform. Source: Cooley and Tukey, 1965.
void TransformWave(Wave& wave) {
  const size_t size = wave.size();
  for (size_t i = 1, reversed = 0; i < size; ++i) {
    size_t bit = size / 2;
    for (; reversed & bit; bit /= 2) reversed ^= bit;
    reversed ^= bit;
    if (i < reversed) std::swap(wave[i], wave[reversed]);
  }
  for (size_t half = 1; half < size; half *= 2) {
    const auto step = std::polar(1.0, -kTurn / static_cast<double>(2 * half));
    for (size_t start = 0; start < size; start += 2 * half) {
      std::complex<double> factor = 1;
      for (size_t i = start; i < start + half; ++i, factor *= step) {
        const auto odd = wave[i + half] * factor;
        wave[i + half] = wave[i] - odd;
        wave[i] += odd;
      }
    }
  }
}

}  // namespace

std::optional<uint32_t> PlantedFrequency(uint32_t chunk) {
  if (chunk % 127 != 42) return std::nullopt;
  return 100 + chunk * 37 % 3900;
}

Peak SearchChunk(uint32_t chunk) {
  Wave wave = ReceiveChunk(chunk);
  TransformWave(wave);
  uint32_t best = 1;
  for (uint32_t frequency = 2; frequency < kChunkSamples / 2; ++frequency) {
    if (std::norm(wave[frequency]) > std::norm(wave[best])) best = frequency;
  }
  return {best, static_cast<uint32_t>(10 * std::norm(wave[best]) / kChunkSamples)};
}

}  // namespace troupe::samples
