// TopicDelivery: delivers the messages of a topic to its subscribers, to each at its own pace.
//
// Internal to the Topic actor. Used on one event loop only. TopicDelivery runs in the topic's
// Resume(), beside the actor's methods. It reads the TopicBook at any time, but changes it only in
// turns (ResumeContext::InTurn()). Each subscriber has at most one call under way. If a subscriber
// cannot be reached, the call is repeated after a pause, under the same number.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/calls/numbered_call.h"
#include "troupe/patterns/topics/topic_book.h"
#include "troupe/runtime/log.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// If an observer cannot be reached for this long, it is removed from the topic. Its client is gone,
// or will subscribe again.
inline constexpr absl::Duration kObserverPatience = absl::Minutes(1);

class TopicDelivery {
 public:
  // What a delivery needs from its topic.
  class Owner {
   public:
    // Called after each delivery of a message or notice. The owner must soon record the delivery in
    // the TopicBook.
    virtual void OnProgress() = 0;
    virtual const Log& log() const = 0;

   protected:
    ~Owner() = default;
  };

  // `book`, `work` and `owner` must outlive the delivery.
  TopicDelivery(std::string topic, TopicBook& book, ResumeContext& work, Owner& owner);
  KJ_DISALLOW_COPY(TopicDelivery);

  // Starts to deliver the waiting messages and notices to all subscribers to which no call is under
  // way.
  void Proceed();
  // Notes in the TopicBook what has been delivered. Must be called in a turn.
  void NoteInBook();
  void Forget(const TopicSubscriber& left);  // Drops the answers of one that has unsubscribed.

 private:
  struct Sending {
    bool busy = false;
    uint64_t delivered = 0;  // The last delivered message. The TopicBook may lag behind.
    bool noticed = false;    // The notice is delivered, but the TopicBook does not show this yet.
    absl::Duration pause = absl::ZeroDuration();
    // Sum of all pauses since the subscriber was last reached.
    absl::Duration unreached = absl::ZeroDuration();
  };

  bool IsToGet(const TopicSubscriber& to, const Sending& sending) const;
  Task<void> Serve(uint64_t serial);
  // Sets `call` to the next call for the subscriber, and `delivers` to the number of the message in
  // it, or 0 for a notice. Returns false if the subscriber has everything.
  bool Next(const TopicSubscriber& to, const Sending& sending, NumberedCall& call,
            uint64_t& delivers) const;
  NumberedCall Batch(const TopicSubscriber& to, uint64_t from) const;
  void OnDelivered(const TopicSubscriber& to, Sending& sending, uint64_t delivers,
                   const Payload* results);
  bool GivesUp(const TopicSubscriber& to, const Sending& sending) const;

  const std::string topic_;
  TopicBook& book_;
  ResumeContext& work_;
  Owner& owner_;
  std::map<uint64_t, Sending> sending_;  // Indexed by serial number of the subscription.
  Tasks tasks_;
};

}  // namespace troupe
