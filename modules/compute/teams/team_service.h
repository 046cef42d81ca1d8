// The team service: runs the ranks that the teams' actors have placed on this node.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "troupe/compute/node/compute_loop.h"
#include "troupe/compute/program.h"

namespace troupe {

// Both arguments must outlive the service.
std::unique_ptr<NodeService> StartTeamService(
    ComputeLoop& loop, const std::vector<std::pair<std::string, RankCode>>& functions);

}  // namespace troupe
