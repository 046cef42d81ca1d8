// Tells the messages of a topic to its subscribers (README.md, P6.19).
#pragma once

#include "troupe/patterns/topics/topic_part.h"

namespace troupe {

// Tells each actor what its window admits. Then notes which messages are still needed, who holds
// the topic up, and when to go on. Must be called in a turn of the topic that is not tentative.
void TellSubscribers(TopicPart& topic, const TopicOptions& options);

}  // namespace troupe
