// Lets an operator list the actors that have subscribed to a topic, and remove one. With
// permissions, the client needs the right Topic.$lock.
//
// Used on the client's event loop.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "troupe/actors/client.h"

namespace troupe {

struct ListedSubscriber {  // See TopicSubscriberList in topic.capnp.
  ActorId actor;
  uint64_t behind = 0;
  uint64_t missed = 0;
};

// The one that is furthest behind comes first.
kj::Promise<std::vector<ListedSubscriber>> ListSubscribers(Client& client, const ActorId& topic);
// Resolves to the subscriber as it was, or to nothing if it was not subscribed.
kj::Promise<std::optional<ListedSubscriber>> RemoveSubscriber(Client& client, const ActorId& topic,
                                                              const ActorId& subscriber);

}  // namespace troupe
