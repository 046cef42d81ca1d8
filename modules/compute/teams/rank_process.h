// The keeper of a rank that is a process: starts it, serves it, and tells the node how it ends.
#pragma once

#include "troupe/compute/teams/rank_keeper.h"

namespace troupe {

std::unique_ptr<RankKeeper> KeepRankProcess(BlockingThread&, const RankSetup&, Welcome);

}  // namespace troupe
