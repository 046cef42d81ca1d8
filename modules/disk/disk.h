// Disk: the module that keeps the state of $Troupe.durable types in a node's data directory, in a
// RocksDB database. See docs/guide/durable.md.
#pragma once

#include <string>

#include "troupe/actors/module.h"
#include "troupe/runtime/machine_disk.h"

namespace troupe {

class Disk final : public Module {
 public:
  absl::Status Configure(const Settings&, ProgramSetup& setup) override;
};

// For programs that make their machine themselves:
//
//   auto machine = UvMachine::Create({.node = "n1", .disk = DiskAt("/var/lib/shop")});
MachineDisk DiskAt(std::string directory);

}  // namespace troupe
