// WaitingPart: the ShardPart of the module that serves kWaitMethod (calls/wait_method.h).
//
// Used on one event loop only. It ends when its shard stops serving, which sends its calls back.
#pragma once

#include "troupe/actors/activation/deep_part.h"
#include "troupe/actors/calls/wait_method.h"

namespace troupe {

class WaitingPart : public ShardPart {
 public:
  virtual void Take(kj::Own<InboundCall> call) = 0;  // Nobody has judged its caller yet.
};

}  // namespace troupe
