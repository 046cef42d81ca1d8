// Counts words in two ways: as a MapReduce job, and with a plain loop on one thread.
//
// A word is a sequence of the letters A to Z and a to z, as for `tr -cs A-Za-z '\n'`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "troupe/compute/map_reduce.h"

namespace troupe::samples {

inline bool IsLetter(char c) { return static_cast<unsigned>((c | 32) - 'a') < 26; }

template <typename Use>
void ForEachWord(std::string_view text, Use use) {
  const char* const end = text.data() + text.size();
  for (const char* at = text.data(); at != end;) {
    while (at != end && !IsLetter(*at)) ++at;
    const char* const begin = at;
    while (at != end && IsLetter(*at)) ++at;
    if (at != begin) use(std::string_view(begin, at));
  }
}

struct WordCount final : troupe::FoldingJob<std::string, uint64_t> {
  void Map(std::string_view text, Out& out) const override {
    ForEachWord(text, [&out](std::string_view word) { out.Add(word, 1); });
  }
  void Fold(uint64_t& sum, uint64_t more) const override { sum += more; }
};

using WordCounts = absl::flat_hash_map<std::string, uint64_t>;

// The plain loop. Adds the words of the text to `counts`, and allocates only for new words.
inline void CountWordsPlainly(std::string_view text, WordCounts& counts) {
  ForEachWord(text, [&counts](std::string_view word) {
    ++counts[absl::string_view(word.data(), word.size())];
  });
}

}  // namespace troupe::samples
