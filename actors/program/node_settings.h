// NodeSettings: the settings of a node, converted to the options of the class Node.
//
// Pure: the random name and the number of cores are passed in. The table of all settings is in
// node_settings.cc, and `--help` prints it. Errors: InvalidArgument, as for Settings.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/actors/node.h"
#include "troupe/actors/program/settings.h"
#include "troupe/runtime/log.h"
#include "troupe/runtime/machine_disk.h"

namespace troupe {

struct NodeDefaults {
  std::string name = "node-1";  // Main sets "node-" and six random hex digits.
  size_t cores = 1;
};

// Returns the settings of the core. Modules add their own.
std::vector<SettingInfo> NodeSettingTable(const NodeDefaults& defaults);

struct NodeSettings {
  NodeOptions node;
  std::optional<MachineDisk> disk;
  std::optional<std::string> certificates;     // The directory with the certificates.
  std::optional<std::string> gossip_key_file;  // The file with the gossip keys.
  LogLevel log_level = LogLevel::kInfo;
  LogFormat log_format = LogFormat::kText;
  absl::Duration drain_limit;
};

// Converts settings that were read with NodeSettingTable(). Returns an error if settings contradict
// each other, or if other machines could reach the node although it has neither certificates nor
// --insecure.
absl::StatusOr<NodeSettings> ToNodeSettings(const Settings& settings);

// Returns true for 0.0.0.0 and [::], which stand for all addresses of the machine.
bool ListensOnAllAddresses(const std::string& listen);

}  // namespace troupe
