// RowLimits: keeps the rows of one durable actor so small that each of its nodes can load them, and
// can erase them (docs/protocol.md P3.26).
//
// Does no I/O. Used on one event loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace troupe {

class ActorParts;
class ActorRows;
struct ActorSelf;

class RowLimits {
 public:
  // Calls are refused first, so that the work which an actor has taken on still has room to end.
  enum Limit : uint8_t { kForCalls, kForAllTurns };

  // Called when the store has all rows of the actor but the cold ones.
  void OnLoaded(const ActorSelf& self, const ActorRows& rows);
  // Returns why the actor's unsaved rows must not be saved, or an empty string.
  std::string WhyNoGrowth(ActorParts& actor, Limit limit);
  // Returns why the actor is beyond kForAllTurns already, or an empty string.
  std::string WhyTooLarge(ActorParts& actor);

 private:
  std::string WhyTooHeavy(const ActorParts& actor, Limit limit, int64_t more_weight) const;
  std::string WhyTooManyColdRows(ActorParts& actor, Limit limit, size_t new_rows);

  int64_t loaded_weight_ = 0;  // ActorRows::saved_weight() must be added to it.
  // The last count of the cold rows, plus all that turns have tried to add since.
  std::optional<size_t> cold_rows_at_most_;
};

}  // namespace troupe
