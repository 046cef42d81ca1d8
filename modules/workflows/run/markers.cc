#include "troupe/workflows/run/markers.h"

#include <algorithm>
#include <utility>

#include "troupe/rpc/flat_bytes.h"

namespace troupe::workflows {
namespace {

// The stored form of a marker. Its name follows.
struct StoredMarker {
  uint32_t name_bytes = 0;
  uint16_t answer = false;
  uint16_t binds = false;
};

void AppendMarker(const std::string& name, StoredMarker marker, std::string& out) {
  marker.name_bytes = static_cast<uint32_t>(name.size());
  AppendFlat(marker, out);
  out.append(name);
}

}  // namespace

Markers::Markers(std::string stored, MarkerGuess guess)
    : stored_(std::move(stored)), guess_(std::move(guess)) {
  StoredMarker marker;
  std::string_view in = stored_, name;
  while (TakeFlat(in, marker) && TakeBytes(in, marker.name_bytes, name))
    known_.emplace(name, Known{marker.answer != 0, marker.binds != 0});
}

std::optional<bool> Markers::Answer(std::string_view name, Asked when,
                                    absl::FunctionRef<bool()> is_on) {
  if (const auto given = given_.find(name); given != given_.end()) return given->second;
  if (given_.size() == kMarkersMax) return std::nullopt;
  const auto found = known_.find(name);
  const Known known =
      found != known_.end() ? found->second : Known{when == Asked::kInNewWork && is_on()};
  bool answer = known.answer;
  if (when == Asked::kInReplay && !known.binds) {
    guessed_.emplace_back(name);
    if (guess_.Reverses(name)) answer = !answer;
  }
  given_.emplace(name, answer);
  return answer;
}

std::map<std::string, bool> Markers::StoredAnswers() const {
  std::map<std::string, bool> answers;
  for (const auto& [name, known] : known_) answers[name] = known.answer;
  return answers;
}

std::optional<MarkerGuess> Markers::OnDivergence(uint32_t steps) {
  if (std::exchange(has_diverged_, true) || guess_.is_last_) return std::nullopt;
  MarkerGuess next = guess_;
  if (steps > next.best_steps_) {
    next.best_ = guess_.number_;
    next.best_steps_ = steps;
  }
  // Only a marker that was asked before the difference can be its cause, and most likely the last.
  for (auto name = guessed_.rbegin(); name != guessed_.rend(); ++name) {
    auto reversed =
        guess_.number_ > 0 ? guess_.later_[guess_.number_ - 1] : MarkerGuess::Reversed();
    reversed.insert(*name);
    if (next.later_.size() + 1 < kMarkerGuessesMax &&
        std::ranges::count(next.later_, reversed) == 0)
      next.later_.push_back(std::move(reversed));
  }
  if (++next.number_ <= next.later_.size()) return next;
  if (next.best_ == guess_.number_) return std::nullopt;
  next.number_ = next.best_;
  next.is_last_ = true;
  return next;
}

std::string Markers::Encode() const {
  if (has_diverged_) return stored_;
  std::string out;
  for (const auto& [name, answer] : given_)
    AppendMarker(name, {.answer = answer, .binds = true}, out);
  size_t count = given_.size();
  for (const auto& [name, known] : known_) {
    if (!given_.contains(name) && count++ < kMarkersMax)
      AppendMarker(name, {.answer = known.answer}, out);
  }
  return out;
}

}  // namespace troupe::workflows
