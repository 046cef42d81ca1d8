// Subscriptions: shares the subscriptions and presences of one worker among their owners, and
// limits how fast an owner reads. Streams of events count as subscriptions, too.
//
// For one event loop only. Its arguments outlive it, and it outlives its entries.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "troupe/public_port/limits/public_limits.h"

namespace troupe {

class Subscriptions {
 public:
  // What a subscription or presence costs on top of its request: it calls a topic or an actor.
  static constexpr size_t kCostOfOne = 3;

  using TopicId = size_t;
  static TopicId IdOf(uint64_t language, std::string_view name);

  // Counts as one subscription or presence while it lives.
  class Entry {
   public:
    // A presence has no topic. `evict` must end the subscription, and may destroy the entry.
    Entry(Subscriptions& all, const Owner& owner, std::optional<TopicId> topic,
          std::function<void(const Refusal&)> evict);
    ~Entry();
    KJ_DISALLOW_COPY(Entry);

   private:
    Subscriptions& all_;
    const std::optional<TopicId> topic_;
    Shares::Share share_;
  };

  Subscriptions(const PublicLimits& limits, Refusals& refusals)
      : limits_(limits), refusals_(refusals) {}

  // Call it right before you make an entry. If `memory_bytes` are used up, it evicts an entry of
  // the owner who has most, or refuses if that is `owner`.
  std::optional<Refusal> MakeRoom(const Owner& owner, std::optional<TopicId> topic,
                                  size_t memory_bytes);

  // Returns how many owners read the topic. A publisher pays once for each of them, so a hostile
  // reader cannot make it pay more by subscribing many times.
  size_t CountReaders(TopicId topic) const;

  // A reader pays for what it reads, from a rate of its own, so that a busy topic never holds up
  // the reader's calls. It should wait for WaitToRead() once before each write.
  absl::Duration WaitToRead(absl::Time now, const Owner& owner);
  void ChargeRead(absl::Time now, const Owner& owner, size_t messages, size_t bytes);

 private:
  using OwnerId = size_t;
  Rate ReadRateOf(const Owner& owner) const;

  const PublicLimits& limits_;
  Refusals& refusals_;
  Shares shares_;
  // For each topic, how many entries each of its readers has.
  absl::flat_hash_map<TopicId, absl::flat_hash_map<OwnerId, size_t>> readers_;
  absl::flat_hash_map<OwnerId, size_t> topics_;  // How many different topics each owner reads.
  RateTable reads_;
};

}  // namespace troupe
