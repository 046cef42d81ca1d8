// Disk: the module that keeps the state of actors in a node's data directory: their newest changes
// in the files of a write-ahead log, and checkpoints in a RocksDB database. See
// docs/guide/state.md.
#pragma once

#include <cstdint>
#include <string>

#include "troupe/actors/module.h"
#include "troupe/runtime/machine_disk.h"

namespace troupe {

class Disk final : public Module {
 public:
  void AddStores(MachineDisk& disk, uint64_t memory_bytes) const override;
};

// For programs that make their machine themselves:
//
//   auto machine = UvMachine::Create({.node = "n1", .disk = DiskAt("/var/lib/shop")});
// Its caches take a share of `memory_bytes`, or with 0 of the memory of the container or machine.
MachineDisk DiskAt(std::string directory, uint64_t memory_bytes = 0);

}  // namespace troupe
