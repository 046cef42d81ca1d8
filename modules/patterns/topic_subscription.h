// TopicSubscription: delivers the messages of a topic to an observer of a client, for as long as
// the TopicSubscription exists.
//
// Messages are numbered and come in batches, so no message comes twice, and missing messages are
// noticed. If the client has no link to the cluster for a while, the subscription later continues
// with the next message, if the topic's log still has this message. It reads more messages
// only when the observer has handled the earlier ones. So a slow observer falls behind, and in the
// end misses the oldest messages. If the observer's interface extends Listener (topic.capnp), the
// observer then learns how many messages it has missed.
//
// Any thread may use and destroy a TopicSubscription. It also ends when its client does.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "kj/async.h"
#include "kj/memory.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/runtime/task.h"

namespace troupe {

class Client;

class TopicSubscription {
 public:
  TopicSubscription() noexcept;  // An empty handle.
  TopicSubscription(TopicSubscription&&) noexcept;
  TopicSubscription& operator=(TopicSubscription&&) noexcept;
  ~TopicSubscription() noexcept;

  // Returns the number of the next message. Pass this number as SubscribeOptions::from to continue
  // with that message in a later subscription.
  uint64_t next() const;
  uint64_t missed() const;  // Number of messages missed so far, where that is known.

 private:
  template <typename Language>
  friend class ClientTopic;
  class Reading;
  struct Progress;
  static Task<TopicSubscription> Begin(Client& client, ActorId topic, std::string name,
                                       ActorId observer, std::optional<uint64_t> from);

  std::shared_ptr<const Progress> progress_;
  std::shared_ptr<void> reading_;  // Its destructor ends the Reading.
};

}  // namespace troupe
