// NetworkLab: several network namespaces that are connected, as if each was another machine.
//
// The namespaces have no names. Each namespace exists only as long as this object or a process in
// the namespace. So nothing is left behind, however the program ends. Needs iproute2, and the right
// to make namespaces.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

// What connects the namespaces.
enum class Joint : uint8_t {
  kBridge,  // The kernel's bridge: fast, and without faults.
  // Each namespace has a network device, and a program must carry the frames between the devices
  // (tap_switch.h).
  kTaps,
};

class NetworkLab {
 public:
  // Errors: PermissionDenied or Unavailable if the system does not allow such a network. The error
  // message says what is missing.
  static absl::StatusOr<std::unique_ptr<NetworkLab>> Make(int machines,
                                                          Joint joint = Joint::kBridge);
  ~NetworkLab();
  NetworkLab(const NetworkLab&) = delete;
  NetworkLab& operator=(const NetworkLab&) = delete;

  size_t size() const { return machines_.size(); }
  int descriptor(size_t machine) const { return machines_[machine]; }
  // For Joint::kTaps: the descriptors of the machines' network devices. Each read or write is one
  // Ethernet frame. The sixth byte of a machine's Ethernet address is the machine's number,
  // from 1.
  const std::vector<int>& taps() const { return taps_; }
  static std::string AddressOf(size_t machine);  // IPv4, without a port.

 private:
  NetworkLab() = default;
  absl::Status BuildBridge(int machines);
  absl::Status BuildTaps(int machines);

  int switch_ = -1;
  std::vector<int> machines_;
  std::vector<int> taps_;
};

// Moves the calling thread into a network namespace for as long as this object exists.
class InNamespace {
 public:
  explicit InNamespace(int descriptor);  // Throws std::runtime_error.
  ~InNamespace();
  InNamespace(const InNamespace&) = delete;
  InNamespace& operator=(const InNamespace&) = delete;

 private:
  int before_;
};
