// TopicPush: calls the observers among the subscribers of a topic, each at its own pace.
//
// Used on the topic's event loop. Works beside the turns, and reads the TopicBook at any time. Each
// observer has at most one open call. If that does not arrive, it is repeated under the same
// number.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "troupe/actors/activation/actor_parts.h"
#include "troupe/patterns/topics/topic_book.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class TopicPush {
 public:
  // After `on_progress`, the topic must soon have a turn. `topic` and `book` must outlive this
  // object.
  TopicPush(ActorParts& topic, TopicBook& book, std::function<void()> on_progress);
  KJ_DISALLOW_COPY(TopicPush);

  // Notes the progress in the book, and pushes what earlier turns have published. Must be called at
  // the beginning of each turn that is not tentative.
  void OnTurn();
  bool WaitsForTurn() const;  // True if the next OnTurn() has something new to push.

 private:
  struct Sending {
    bool busy = false;
    uint64_t delivered = 0;  // The last delivered message. The book may lag behind.
    bool noticed = false;    // The notice is delivered, but the book does not show this yet.
    absl::Duration pause;
    absl::Duration unreached;  // The sum of the pauses since the last answer.
  };
  static constexpr uint64_t kNotice = 0;  // In place of the number of a message.

  std::optional<uint64_t> Next(uint64_t serial) const;
  Task<void> Serve(uint64_t serial);
  kj::Promise<Payload> Send(const TopicSubscriber& to, uint64_t number);
  TopicMessage Batch(uint64_t from) const;
  bool OnOutcome(uint64_t serial, uint64_t number, Outcome<Payload>& outcome);
  uint64_t WantedNext(const Payload& results) const;
  const Log& log() const { return topic_.self.host.log(); }

  ActorParts& topic_;
  TopicBook& book_;
  const std::string name_;
  const std::function<void()> on_progress_;
  uint64_t end_ = 0;                     // The messages from this one on may still be undone.
  std::map<uint64_t, Sending> sending_;  // By the serial number of the subscription.
  Tasks tasks_{log(), "delivery of a topic ended"};
};

}  // namespace troupe
