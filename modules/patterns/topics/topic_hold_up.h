// TopicHoldUp: passes the backpressure of a topic's slow subscribers on to its publishers, and to
// `troupe status`.
//
// A backlog in the log stands for one-way calls that would otherwise wait at the subscriber. So the
// topic announces it as a congestion (docs/channels.md C5) of its method `publish`, which slows the
// publishers. It also announces the subscriber as congested, because a congested actor is never
// slowed itself. That lets a subscriber which publishes, too, catch up.
//
// Used on the topic's event loop.
#pragma once

#include <cstdint>
#include <vector>

#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/channels/congestion.h"
#include "troupe/patterns/topics/topic_log.h"
#include "troupe/patterns/topics/topic_methods.h"
#include "troupe/patterns/topics/topic_troubles.h"

namespace troupe {

enum class TopicPressure : uint8_t {
  kNone,
  kHeldUp,   // From TopicOptions::backlog_bytes: new work is refused, and one-way calls go slowly.
  kFlooded,  // From twice as much: one-way calls that lead to publishing wait.
};
TopicPressure PressureOf(TopicLog::Backlog backlog, const TopicOptions& options);

inline Congestion::Place PlaceOfPublishing(const ActorId& topic) {
  return Congestion::OfMethod(topic, kTopicPublish);
}

class TopicHoldUp {
 public:
  // `troubles` is null without a node.
  TopicHoldUp(ActorSelf& topic, TopicTroubles* troubles) : topic_(topic), troubles_(troubles) {}
  ~TopicHoldUp() { Withdraw(); }
  KJ_DISALLOW_COPY(TopicHoldUp);

  // Lasts for a few seconds, so that nothing stays of a turn that is undone. A topic with a backlog
  // tries to deliver every second, and repeats this then.
  void Set(TopicPressure pressure, std::vector<Congestion::Place> subscribers,
           TopicTroubles::Slowest slowest);
  void Clear();

 private:
  void Announce();
  kj::Promise<void> Repeat();
  void Withdraw();

  ActorSelf& topic_;
  TopicTroubles* const troubles_;
  std::vector<Congestion::Place> places_;  // Empty unless the topic is held up.
  absl::Time until_;
  kj::Promise<void> repeating_ = nullptr;
};

}  // namespace troupe
