// The reads that wait for the topics of a shard (README.md, P6.19).
//
// Used on the shard's event loop.
#pragma once

#include <memory>

namespace troupe {

class ActivationShard;
class ShardPart;
struct ActorSelf;

// Returns the part of a shard that holds these reads.
std::shared_ptr<ShardPart> MakeTopicWaits(ActivationShard& shard);

// Makes all who wait for this topic read it again, once the running turn has ended.
void WakeReaders(ActorSelf& topic);

}  // namespace troupe
