#include "troupe/actors/activation/loose_ends.h"

#include <any>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"

namespace troupe {

std::vector<DeadLetter> TakeLooseEnds(const ActorSelf& actor, const Turn& turn) {
  std::vector<TaskGroup::Unawaited> errors = turn.tasks.Close();
  std::vector<DeadLetter> out;
  if (turn.journal == nullptr || !turn.journal->has_effects()) return out;
  const auto name_of_run = [&] {
    if (turn.call.get() != nullptr) return actor.Describe(*turn.call);
    return absl::StrCat(actor.NameOfPartTurn(turn.part), " of ", actor.Name());
  };
  for (TaskGroup::Unawaited& unawaited : errors) {
    auto* const call = std::any_cast<DeadLetter>(&unawaited.source);
    DeadLetter& dead = out.emplace_back(call != nullptr ? std::move(*call) : DeadLetter());
    if (call == nullptr) {
      dead.what = "a task";
      dead.effects = turn.journal->DescribeEffects();
    }
    absl::StrAppend(&dead.what, ", which ", name_of_run(), " has not awaited");
    dead.error = Words(unawaited.error);
    dead.actor = actor.id;
  }
  for (std::string& effect : turn.journal->DescribeOmittedEffects()) {
    out.push_back({.what = name_of_run(),
                   .error = "its replay was accepted, and has left out an effect, which stays",
                   .effects = {std::move(effect)},
                   .actor = actor.id});
  }
  return out;
}

}  // namespace troupe
