// Disk: the module that keeps the state of actors in a node's data directory: that of
// $Troupe.durable types in a RocksDB database, and that of others in a redo log. See
// docs/guide/durable.md.
#pragma once

#include <cstdint>
#include <string>

#include "troupe/actors/module.h"
#include "troupe/runtime/machine_disk.h"

namespace troupe {

class Disk final : public Module {
 public:
  // The redo log is written anew when it is larger than twice the state by this much.
  explicit Disk(uint64_t redo_slack_bytes = 64 << 20) : redo_slack_bytes_(redo_slack_bytes) {}

  absl::Status Configure(const Settings&, ProgramSetup& setup) override;
  absl::Status OpenRedoLog(NodeSelf& node, std::unique_ptr<RedoLog>& log) const override;

 private:
  const uint64_t redo_slack_bytes_;
};

// For programs that make their machine themselves:
//
//   auto machine = UvMachine::Create({.node = "n1", .disk = DiskAt("/var/lib/shop")});
// Its caches take a share of `memory_bytes`, or with 0 of the memory of the container or computer.
MachineDisk DiskAt(std::string directory, uint64_t memory_bytes = 0);

}  // namespace troupe
