// Tally: how many things of one kind need an operator, with descriptions of the first few.
//
// Plain value.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace troupe {

struct Tally {
  static constexpr size_t kExamplesMax = 8;
  static constexpr size_t kExampleBytesMax = 600;

  // Calls `describe` only if there is room for another example.
  void Add(uint64_t more, auto describe) {
    count += more;
    if (more > 0 && examples.size() < kExamplesMax)
      examples.push_back(std::string(describe()).substr(0, kExampleBytesMax));
  }
  void Add(const Tally& more) {
    count += more.count;
    for (const std::string& example : more.examples) {
      if (examples.size() < kExamplesMax) examples.push_back(example);
    }
  }

  uint64_t count = 0;
  std::vector<std::string> examples = {};
};

}  // namespace troupe
