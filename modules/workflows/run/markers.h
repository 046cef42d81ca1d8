// Markers: the answers that one workflow gets from Patched() (README.md, W11).
//
// A marker has one answer for each name and workflow. New work gets true if the marker is on
// (marker_table.h). If a replay meets a marker that has no answer yet, the workflow has passed this
// place in a build without the marker. That build may have had the old code, or the new code with
// the marker forgotten, and only the history knows which. So the answer is a guess: false at first,
// and true if the history does not fit false. A replay has no effects, so a wrong guess costs only
// time.
//
// Pure. An object serves one replay, and the work that follows it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace troupe::workflows {

inline constexpr size_t kMarkersMax = 100;  // Of one workflow, whose record has all their names.
// So many replays try all answers to five markers, or each single one of 31. Only the markers that
// were added since the workflow last went on are guessed.
inline constexpr size_t kMarkerGuessesMax = 32;

// The state of the search for answers that fit a history. By default, it is at its first guess.
class MarkerGuess {
 private:
  friend class Markers;
  using Reversed = std::set<std::string, std::less<>>;  // These markers get their second choice.

  bool Reverses(std::string_view name) const {
    return number_ > 0 && later_[number_ - 1].contains(name);
  }

  std::vector<Reversed> later_;  // The guesses from the number 1 on. The first reverses nothing.
  size_t number_ = 0;
  size_t best_ = 0;  // The guess that has fitted the most steps so far.
  uint32_t best_steps_ = 0;
  bool is_last_ = false;
};

class Markers {
 public:
  Markers() = default;
  // `stored` comes from Encode(), and is empty for a new workflow.
  Markers(std::string stored, MarkerGuess guess);

  enum class Asked : uint8_t { kInReplay, kInNewWork };
  // Returns nothing if the workflow has asked for too many markers. `is_on` is called only if new
  // work asks for a marker that has no answer yet.
  std::optional<bool> Answer(std::string_view name, Asked when, absl::FunctionRef<bool()> is_on);
  // Returns the answers that the workflow had got when it was stored, by the names of the markers.
  std::map<std::string, bool> StoredAnswers() const;

  // Call this if the replay differs from the history after so many steps. Returns the guess for the
  // next replay, or nothing if the search has failed. Guesses that reverse fewer answers come
  // first. The last replay is always that of the best guess, because its error names the real
  // cause.
  std::optional<MarkerGuess> OnDivergence(uint32_t steps);

  // Call this only when the replay is over. After a divergence, it returns what was stored.
  std::string Encode() const;

 private:
  struct Known {
    bool answer = false;
    // True if the build that has last run the workflow has asked for the marker. Otherwise a build
    // without it may have gone the other way since, as in a rolling update or after a rollback, and
    // the answer is only the first choice.
    bool binds = false;
  };

  std::string stored_;
  std::map<std::string, Known, std::less<>> known_;
  std::map<std::string, bool, std::less<>> given_;
  std::vector<std::string> guessed_;  // In the order in which the code has asked.
  MarkerGuess guess_;
  bool has_diverged_ = false;
};

}  // namespace troupe::workflows
