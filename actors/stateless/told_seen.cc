#include "troupe/actors/stateless/told_seen.h"

#include <algorithm>

namespace troupe {

bool ToldSeen::Take(const ActorCall& call) {
  const uint64_t sender = call.id.hi - call.era;  // See Letter::id().
  auto [it, fresh] = last_.try_emplace({sender, call.caller});
  auto& last = it->second;
  if (fresh) {
    last.number = forgotten_[sender];
  } else {
    by_age_.erase(last.taken);
  }
  last.taken = next_++;
  by_age_[last.taken] = it->first;
  if (fresh && last_.size() > kToldSeenMax) {
    const auto oldest = last_.extract(by_age_.begin()->second);
    Number& forgotten = forgotten_[oldest.key().first];
    forgotten = std::max(forgotten, oldest.mapped().number);
    by_age_.erase(by_age_.begin());
  }
  const std::pair number(call.era, call.number);
  if (number <= last.number) return false;
  last.number = number;
  return true;
}

}  // namespace troupe
