// TopicSubscribers: the actors that have subscribed to a topic, and how far each has got.
//
// A view of the actor's rows, like TopicLog. Each subscriber has a slot with two rows: a small one
// that changes with its messages and receipts, and one that says who it is. Errors are thrown as
// FAILED if the rows are damaged.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/actors/rows.h"
#include "troupe/actors/wake_time.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/patterns/topics/list_rules.h"
#include "troupe/patterns/topics/topic_place.h"
#include "troupe/patterns/topics/topic_window.h"

namespace troupe {

struct TopicSubscriber {  // The bytes of the small row.
  // A bit of `gap`: the topic was lost, perhaps with messages that nobody has counted.
  static constexpr uint64_t kGapOfLoss = uint64_t{1} << 62;

  uint32_t slot = 0;
  uint16_t may_hold = true;   // It may slow the publishers, so that it misses nothing.
  uint16_t on_trial = false;  // A client has subscribed it, and it has not accepted a message yet.
  uint64_t serial = 0;        // Tells it from earlier subscribers in the same slot.
  uint64_t id_hash = 0;
  EntryOwner owner = kProgramOwns;
  uint64_t next = 0;    // It was told all earlier messages, or has missed them.
  uint64_t gap = 0;     // The messages before `next` that it has missed, and was not yet told of.
  uint64_t missed = 0;  // In all, for operators.
  TopicWindow window = {};
};

class TopicSubscribers {
 public:
  struct Who {
    ActorId id;
    CallMetadata by = {};  // See SubscriberCredentials().

    static Who Read(schema::TopicSubscriberRow::Reader in);
    void Write(schema::TopicSubscriberRow::Builder out) const;
  };

  explicit TopicSubscribers(Rows rows) : rows_(rows) {}

  size_t size() const { return ReadHead().count; }
  bool empty() const { return size() == 0; }
  std::vector<TopicSubscriber> List() const;
  std::optional<TopicSubscriber> At(uint32_t slot) const;
  std::optional<TopicSubscriber> Find(const ActorId& id) const;
  Who WhoIs(const TopicSubscriber& subscriber) const;

  struct Request {
    Who who;
    uint64_t from = 0;  // See topic.capnp.
    ListCaller caller = {};
    bool may_hold = true;
    uint64_t serial = 0;  // For a new subscriber.
  };
  // Returns the number of the first message that the actor gets. Errors: ResourceExhausted if
  // there is no room among `most` subscribers, PermissionDenied.
  absl::StatusOr<uint64_t> Subscribe(const Request& request, const TopicSpan& log, size_t most);
  // Gives `subscriber` a slot. The actor must not be subscribed yet.
  void Add(const Who& who, TopicSubscriber& subscriber);
  void Update(const TopicSubscriber& subscriber);
  void Remove(const TopicSubscriber& subscriber);
  void Erase();

  // The log must keep the messages from this number on. After a change of the subscribers, it may
  // be too low until the next delivery.
  static constexpr uint64_t kNoneNeeded = UINT64_MAX;
  uint64_t needed() const { return ReadHead().needed; }
  void SetNeeded(uint64_t number);
  WakeTime next_delivery() const;
  void DeliverAt(WakeTime time);

 private:
  struct Head {  // The bytes of a row that exists while there are subscribers.
    uint32_t count = 0;
    uint32_t slots = 0;  // All higher ones are free.
    uint64_t needed = kNoneNeeded;
    int64_t deliver_at_ms = INT64_MAX;
    int64_t reckoned_ms = 0;
  };
  Head ReadHead() const;
  void WriteHead(const Head& head);
  void WriteWho(uint32_t slot, const Who& who);

  Rows rows_;
};

}  // namespace troupe
