#include "troupe/membership/map/format_level.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

// Level 1: troupe 1.0.
constexpr uint32_t kNewestFormatLevel = 2;

std::atomic<uint32_t> newest_format_level = kNewestFormatLevel;

}  // namespace

uint32_t NewestFormatLevel() { return newest_format_level.load(std::memory_order_relaxed); }

absl::Status CheckKnowsLevel(std::string_view what, uint32_t level) {
  if (level <= NewestFormatLevel()) return absl::OkStatus();
  return absl::UnimplementedError(absl::StrCat(
      std::string(what), " has format level ", level, ", but this program, with troupe ", kVersion,
      ", knows only the levels up to ", NewestFormatLevel(),
      ": use a program with a newer troupe (docs/guide/upgrading.md)"));
}

absl::Status DirectoryIsTooNew(const absl::Status& unknown_level) {
  return absl::FailedPreconditionError(
      absl::StrCat("the data directory is too new, and stays as it is: ", unknown_level.message()));
}

uint32_t HighestLevelOfMembers(const ClusterState& map) {
  uint32_t highest = map.format_level;
  for (const NodeEntry& node : map.nodes) {
    if (node.state != NodeState::kLeft) highest = std::max(highest, node.known_level);
  }
  return highest;
}

absl::Status CheckMembersKnowLevel(const ClusterState& map, uint32_t level) {
  constexpr size_t kNamedMax = 5;  // The text must fit into a reply.
  std::vector<std::string> too_old;
  for (const NodeEntry& node : map.nodes) {
    if (node.state == NodeState::kLeft || node.known_level >= level) continue;
    too_old.push_back(
        absl::StrCat(node.name, " (troupe ", node.troupe_version, node.alive() ? ")" : ", down)"));
  }
  if (too_old.empty()) return absl::OkStatus();
  if (const size_t all = too_old.size(); all > kNamedMax) {
    too_old.resize(kNamedMax);
    too_old.push_back(absl::StrCat("and ", all - kNamedMax, " more"));
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "not all nodes know format level ", level, ": upgrade ", absl::StrJoin(too_old, ", "),
      ". If a node is gone for good, use `troupe remove-node`"));
}

absl::Status CheckMayJoinLevel(const ClusterState& map, std::string_view node, uint32_t known) {
  if (known >= map.format_level) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the cluster has format level ", map.format_level, ", but the program of node ",
                   std::string(node), " knows only the levels up to ", known,
                   ": use a program with a newer troupe (docs/guide/upgrading.md)"));
}

PretendedFormatLevel::PretendedFormatLevel(uint32_t level)
    : before_(newest_format_level.exchange(level)) {}

PretendedFormatLevel::~PretendedFormatLevel() { newest_format_level = before_; }

}  // namespace troupe
