// CpuQuota: limits processes to a share of one processor, as on a smaller machine.
//
// Each process gets its own control group, which exists as long as this object. Needs the right to
// make control groups with the cpu controller, version 1 or 2.
#pragma once

#include <sys/types.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

class CpuQuota {
 public:
  // Each process gets the share `share` of one processor, which must be above 0.1. Errors:
  // PermissionDenied if the system does not allow control groups.
  static absl::StatusOr<std::unique_ptr<CpuQuota>> Make(double share);
  ~CpuQuota();
  CpuQuota(const CpuQuota&) = delete;
  CpuQuota& operator=(const CpuQuota&) = delete;

  absl::Status Hold(pid_t process);  // Limits the process with all its threads.

 private:
  explicit CpuQuota(double share) : share_(share) {}
  absl::StatusOr<std::string> MakeGroup();

  const double share_;
  std::vector<std::string> groups_;  // The folders of the control groups.
};
