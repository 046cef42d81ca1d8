// TopicSubscribers: the actors that have subscribed to a topic, and how far each has got.
//
// Pure. They are the topic's state, because each message changes all of them.
#pragma once

#include <cstdint>
#include <map>

#include "absl/status/statusor.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/patterns/topics/list_rules.h"
#include "troupe/patterns/topics/topic_place.h"
#include "troupe/patterns/topics/topic_window.h"

namespace troupe {

struct TopicSubscriber {
  ActorId id;
  uint64_t next = 0;  // It was told all earlier messages, or that it has missed them.
  EntryOwner owner = kProgramOwns;
  CallMetadata by = {};   // See SubscriberCredentials().
  bool on_trial = false;  // A client has subscribed it, and it has not accepted a message yet.
  TopicWindow window = {};
};

class TopicSubscribers {
 public:
  struct Request {
    ActorId id;
    uint64_t from = 0;  // See topic.capnp.
    ListCaller caller = {};
    CallMetadata by = {};
  };
  // Returns the number of the first message that the actor gets. Errors: ResourceExhausted if
  // there is no room among `most` subscribers, PermissionDenied.
  absl::StatusOr<uint64_t> Subscribe(const Request& request, const TopicSpan& log, size_t most);
  absl::StatusOr<bool> Unsubscribe(const ActorId& id, const ListCaller& caller);

  void Save(schema::TopicState::Builder out) const;
  void Load(schema::TopicState::Reader in);

  std::map<uint64_t, TopicSubscriber> by_serial;

 private:
  std::map<uint64_t, TopicSubscriber>::iterator Find(const ActorId& id);

  uint64_t next_serial_ = 1;
};

}  // namespace troupe
