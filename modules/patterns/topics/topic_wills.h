// The wills of a topic that is only in memory (docs/channels.md C24). The shard of each subscriber
// keeps one, which subscribes it again if the topic is lost.
//
// Used on the topic's event loop. Both functions do nothing for a durable topic.
#pragma once

#include "troupe/actors/activation/actor_parts.h"
#include "troupe/patterns/topics/topic_subscribers.h"

namespace troupe {

void LeaveWillFor(ActorParts& topic, const TopicSubscribers::Who& who, const TopicSubscriber& one);
void RevokeWillFor(ActorParts& topic, const ActorId& subscriber);

}  // namespace troupe
