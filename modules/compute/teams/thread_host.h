// The keeper and host of a rank that is a thread of its node, as in the simulator.
#pragma once

#include "troupe/compute/teams/rank_keeper.h"

namespace troupe {

std::unique_ptr<RankKeeper> KeepRankThread(BlockingThread&, const RankSetup&, Welcome);

}  // namespace troupe
