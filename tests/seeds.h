// Seeds and lengths of random tests. Environment variables can change them.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <string_view>
#include <vector>

namespace troupe {

// Returns the number in the environment variable `name`, or `otherwise` if it is not set.
inline uint64_t FromEnvironment(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

// Returns the size of a test, such as its number of seeds: `short_size` in `./dev test`, and
// `full_size` with TEST_SIZE=full, which `.ci/long` sets. If a test finds its bug only at full
// size, do not use this function to shorten it.
inline uint64_t ShortOrFull(uint64_t short_size, uint64_t full_size) {
  const char* size = std::getenv("TEST_SIZE");
  return size != nullptr && std::string_view(size) == "full" ? full_size : short_size;
}

// Returns the seeds `first` to `last`. If the environment has TROUPE_SEEDS=A..B, returns the
// seeds A to B instead.
inline std::vector<uint64_t> SeedsOr(uint64_t first, uint64_t last) {
  if (const char* range = std::getenv("TROUPE_SEEDS")) {
    char* rest = nullptr;
    first = last = std::strtoull(range, &rest, 10);
    if (rest[0] == '.' && rest[1] == '.') last = std::strtoull(rest + 2, nullptr, 10);
  }
  std::vector<uint64_t> seeds;
  for (uint64_t seed = first; seed <= last; ++seed) seeds.push_back(seed);
  return seeds;
}

}  // namespace troupe
