// The reads that wait for the topics of a shard (README.md, P6.19).
//
// Used on the shard's event loop.
#pragma once

namespace troupe {

struct ActorSelf;

// Makes all who wait for this topic read it again, once the running turn has ended.
void WakeReaders(ActorSelf& topic);

}  // namespace troupe
