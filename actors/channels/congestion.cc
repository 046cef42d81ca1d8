#include "troupe/actors/channels/congestion.h"

#include "troupe/rpc/flat_bytes.h"

namespace troupe {
namespace {

constexpr absl::Duration kCongestionLasts = absl::Milliseconds(500);
// Further feeders are not noted, and so go on until memory is full (P3.26).
constexpr size_t kFeedersMax = 1 << 14;

}  // namespace

std::optional<Congestion::Place> Congestion::Find(ShardId from, ShardId to, const ActorId& target,
                                                  uint16_t method) const {
  for (Place place :
       {OfActor(target), OfChannel(from, to), OfShard(to), OfMethod(target, method)}) {
    const auto found = places_.find(place);
    if (found != places_.end() && places_.contains(found->second.cause)) return found->second.cause;
  }
  return std::nullopt;
}

Congestion::Pace Congestion::PaceOf(ShardId shard, const ActorId& target, uint16_t method) const {
  const auto feeder = places_.find(OfMethod(target, method));
  if (feeder == places_.end() || Has(OfActor(target))) return Pace::kFull;
  if (Has(OfFlood(feeder->second.cause))) return Pace::kStop;
  return Has(OfShard(shard)) ? Pace::kFull : Pace::kSlow;
}

void Congestion::Note(absl::Time now, Place congested) {
  places_[congested] = {congested, now + kCongestionLasts, true};
}

void Congestion::NoteFeeder(Place method, Place congested) {
  // A feeder has only one cause. A flooded place replaces an earlier cause, because only a flood
  // stops the feeder.
  if (Has(method) ? Has(OfFlood(congested)) : places_.size() < kFeedersMax)
    places_[method] = {congested, absl::InfiniteFuture(), true};
}

std::string Congestion::Announce(absl::Time now) {
  std::erase_if(places_, [&](const auto& entry) {
    return entry.second.until <= now || !places_.contains(entry.second.cause);
  });
  std::string out;
  for (auto& [place, known] : places_) {
    if (!known.announce) continue;
    // A congestion is announced once for each Note(), and a feeder for as long as it is known.
    known.announce = place != known.cause;
    AppendFlat(place, out);
    AppendFlat(known.cause, out);
  }
  return out;
}

void Congestion::Hear(absl::Time now, std::string_view announcement) {
  for (Place place, cause; TakeFlat(announcement, place) && TakeFlat(announcement, cause);) {
    if (Known& known = places_[place]; !known.announce) known = {cause, now + kCongestionLasts};
  }
}

}  // namespace troupe
