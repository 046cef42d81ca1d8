// Congestion: what one worker knows about the places in the cluster where too many letters wait,
// and about the methods that send more letters there. It is the basis of backpressure
// (docs/channels.md C5).
//
// A *place* is an actor, a channel, a shard, or one method of one actor. Suppose that clients tell
// Gateway.post, which tells Archive.add, and that the archive is slow. The archive's shard calls
// Note() for that actor. The gateway's letters cannot be refused any more, so its shard calls
// NoteFeeder(), and Gateway.post becomes a *feeder*. Now Find() reports the archive for each new
// letter to Gateway.post, and the turns that would send one are refused.
//
// Each worker keeps announcing its own findings to all others, and forgets those that it no longer
// hears.
//
// Does no I/O and reads no clock. Not thread-safe. No safety depends on it.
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
// Each caller whose letters wait takes about 1 KiB more. So an actor is also congested if it has
// one waiting caller for each kMemoryPerCaller bytes of its node's memory.
inline constexpr uint64_t kMemoryPerCaller = 32 << 10;
// While the memory of one of its replicas is full, so many waiting bytes congest a whole shard.
inline constexpr size_t kCongestedBytesWithoutMemory = 16 << 10;
// So many waiting bytes flood an actor or a channel. If memory is low, kCongestedBytes already do.
inline constexpr size_t kFloodedBytes = 64 << 20;
// How often shards look for congestion.
inline constexpr absl::Duration kCongestionEvery = absl::Milliseconds(200);

class Congestion {
 public:
  using Place = uint64_t;  // A hash.
  static Place OfActor(const ActorId& actor) { return ActorKeyHash(actor); }
  static Place OfMethod(const ActorId& actor, uint16_t method) {
    return OfActor(actor) + 1 + method;
  }
  // Takes the place of the feeder for a call that a pool, a child or a read makes. Such a call does
  // not say whether a turn that a letter has started is waiting for it.
  static constexpr Place kUnknownMethod = UINT64_MAX;
  // A place that is flooded is also noted under this second name.
  static Place OfFlood(Place congested) { return ~congested; }
  static Place OfChannel(ShardId from, ShardId to) { return Place{from} << 32 | to; }
  static Place OfShard(ShardId shard) { return OfChannel(shard, shard); }

  bool empty() const { return places_.empty(); }
  bool Has(Place place) const { return places_.contains(place); }
  // Says how fast `shard` may hand letters to this method. A feeder is slowed down, and is stopped
  // while its cause is flooded. But it keeps its full pace if its own actor is congested, and is
  // not slowed down if its shard is, because the letters have no room to wait there.
  enum class Pace { kFull, kSlow, kStop };
  Pace PaceOf(ShardId shard, const ActorId& target, uint16_t method) const;
  // Returns the congested place to which a new letter would add, either itself or by the letters
  // that its method sends.
  std::optional<Place> Find(ShardId from, ShardId to, const ActorId& target, uint16_t method) const;

  // Notes that a place is congested. This lapses unless it is repeated every kCongestionEvery.
  void Note(absl::Time now, Place congested);
  // Notes that the letters for `method` cause letters for `congested`. This lasts as long as that
  // congestion.
  void NoteFeeder(Place method, Place congested);

  // Returns the bytes that all other workers must Hear(), which may be none. Must be called at
  // least every kCongestionEvery.
  std::string Announce(absl::Time now);
  void Hear(absl::Time now, std::string_view announcement);

 private:
  struct Known {
    Place cause = 0;  // The place itself, or for a feeder the place that it feeds.
    absl::Time until;
    bool announce = false;  // This worker has found it, and must announce it.
  };

  std::map<Place, Known> places_;
};

}  // namespace troupe
