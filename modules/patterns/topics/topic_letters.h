// Tells the messages of a topic to the actors among its subscribers (README.md, P6.19).
#pragma once

#include "troupe/actors/actor_part.h"
#include "troupe/patterns/topics/topic_book.h"

namespace troupe {

// Tells each actor what its window admits, and notes that in the book. Must be called in a turn of
// the topic that is not tentative. Returns false if another turn must go on at once.
bool TellSubscribers(ActorAccess& topic, TopicBook& book);

}  // namespace troupe
