#include "troupe/actors/replication/shard_space.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe {
namespace {

// For each such amount of a node's memory, the shards of a durable shard set may together keep one
// idle object. Further idle objects stay only briefly. Otherwise the objects of actors that are
// called only once would keep the node short of memory for ever.
constexpr uint64_t kMemoryPerIdleObject = 32 << 10;

}  // namespace

std::string ShardSpace::WhyNoMemory(MemoryLevel level) const {
  if (!memory_.MayRefuse(level)) return "";
  for (const ReplicaId replica : replica_.view().entry.isr) {
    if ((replica == replica_.self() ? memory_.level() : memory_.LevelOf(replica)) < level) continue;
    const NodeEntry* node = map_->FindBoot(replica);
    if (node == nullptr) continue;
    return absl::StrCat("the memory of node ", node->name,
                        " is full, so actors cannot grow; erase actors, add nodes, or give the "
                        "nodes more memory");
  }
  return durable() && WorkerMemory::LowDiskReaches(level) ? WhyDisksAreLow() : "";
}

// Returns an empty text while enough in-sync replicas have room on their disks, because the shard
// can go on without the others when their disks become full.
std::string ShardSpace::WhyDisksAreLow() const {
  const ShardView& view = replica_.view();
  std::vector<std::string> low;
  for (const ReplicaId replica : view.entry.isr) {
    const NodeEntry* node = map_->FindBoot(replica);
    if (node != nullptr && node->disk_is_low) low.push_back(node->name);
  }
  if (low.empty() || view.entry.isr.size() - low.size() >= view.min_isr) return "";
  return absl::StrCat("the disk is nearly full on ", absl::StrJoin(low, ", "),
                      ", so actors cannot grow; erase actors, add nodes, or enlarge the disks");
}

uint64_t ShardSpace::SmallestBudgetBytes() const {
  if (!durable()) return 0;
  uint64_t smallest = 0;
  for (const ReplicaId replica : replica_.view().entry.isr) {
    const uint64_t bytes =
        replica == replica_.self() ? memory_.budget().limit_bytes() : memory_.LimitOf(replica);
    if (bytes != 0 && (smallest == 0 || bytes < smallest)) smallest = bytes;
  }
  return smallest;
}

size_t ShardSpace::IdleObjectsMax() const {
  const uint64_t memory = memory_.budget().limit_bytes();
  if (!durable() || memory == 0) return SIZE_MAX;
  return memory / kMemoryPerIdleObject / map_->roles[map_->RoleOf(replica_.shard())].shards;
}

}  // namespace troupe
