// Congestion: where in the cluster too many letters wait, as far as one worker knows, and which
// methods send more letters there (docs/channels.md C5).
//
// Does no I/O and reads no clock. No safety depends on it. Each worker announces its own findings
// to all others, again and again, and forgets what it no longer hears.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe {

// An actor or a channel is congested while so many bytes of letters wait for it.
inline constexpr size_t kCongestedBytes = 4 << 20;
// Each caller whose letters wait takes about 1 KiB more. So an actor is also congested by one
// caller for each so many bytes of its node's memory.
inline constexpr uint64_t kMemoryPerCaller = 32 << 10;
// A whole shard is congested by so many while the memory of one of its replicas is full.
inline constexpr size_t kCongestedBytesWithoutMemory = 16 << 10;
// An actor or a channel is flooded by so many, or by kCongestedBytes if memory is low.
inline constexpr size_t kFloodedBytes = 64 << 20;
inline constexpr absl::Duration kCongestionEvery = absl::Milliseconds(200);

class Congestion {
 public:
  using Place = uint64_t;  // A hash.
  static Place OfActor(const ActorId& actor) { return ActorKeyHash(actor); }
  static Place OfMethod(const ActorId& actor, uint16_t method) {
    return OfActor(actor) + 1 + method;
  }
  // Pools, children and reads do not say whether a letter waits for their calls.
  static constexpr Place kUnknownMethod = UINT64_MAX;
  static Place OfFlood(Place congested) { return ~congested; }
  static Place OfChannel(ShardId from, ShardId to) { return Place{from} << 32 | to; }
  static Place OfShard(ShardId shard) { return OfChannel(shard, shard); }

  bool empty() const { return places_.empty(); }
  bool Has(Place place) const { return places_.contains(place); }
  // A letter is held back if it would feed a congestion, and there is room for it to wait.
  enum class Pace { kFull, kSlow, kStop };
  Pace PaceOf(ShardId shard, const ActorId& target, uint16_t method) const;
  // Returns the congested place to which a letter would add, itself or by the letters that it
  // causes.
  std::optional<Place> Find(ShardId from, ShardId to, const ActorId& target, uint16_t method) const;

  void Note(absl::Time now, Place congested);  // Must be repeated every kCongestionEvery.
  // Notes that the letters for `method` cause letters for `congested`, until that is over.
  void NoteFeeder(Place method, Place congested);

  // Must be called at least as often. Returns what all other workers must Hear(), if anything.
  std::string Announce(absl::Time now);
  void Hear(absl::Time now, std::string_view announcement);

 private:
  struct Known {
    Place cause = 0;
    absl::Time until;
    bool announce = false;
  };

  std::map<Place, Known> places_;
};

}  // namespace troupe
