// Tells the messages of a topic to its subscribers (README.md, P6.19).
#pragma once

#include "troupe/actors/activation/actor_parts.h"
#include "troupe/patterns/topics/topic_log.h"
#include "troupe/patterns/topics/topic_subscribers.h"

namespace troupe {

enum class Untold : uint8_t {
  kNothing,
  kForLater,     // A subscriber has no room.
  kForNextTurn,  // This turn has done enough.
};

// Tells each actor what its window admits, and drops those whose type is gone. Must be called in a
// turn of the topic that is not tentative.
Untold TellSubscribers(ActorParts& topic, const TopicLog& log, TopicSubscribers& subscribers);

}  // namespace troupe
