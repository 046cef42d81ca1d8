// MachineFigures: numbers for monitoring a node's process, such as its memory, open files and free
// disk space.
#pragma once

#include <cstdint>

#include "absl/time/time.h"

namespace troupe {

// A number is 0 if it is not known.
struct MachineFigures {
  double cpu_seconds = 0;       // Processor time used so far.
  uint64_t resident_bytes = 0;  // Memory in use.
  uint64_t memory_max = 0;      // The container's memory limit, or the machine's whole memory.
  uint64_t open_files = 0;      // Open file descriptors.
  uint64_t files_max = 0;
  uint64_t disk_free = 0;  // Free bytes on the disk of the data directory.
  uint64_t disk_size = 0;
  // By how much `disk_free` may shrink until actors can no longer grow. The node needs the rest to
  // rewrite its files. Known if `disk_size` is.
  uint64_t disk_room = 0;
  // How many processes of this node were killed in the last hour. It takes a data directory to
  // know.
  uint32_t recent_kills = 0;
  absl::Time started = absl::UnixEpoch();  // When the node was started in this process.
  // The earliest expiry time of the node's certificates.
  absl::Time certificates_end = absl::InfiniteFuture();
};

// Returns the numbers for this process. Does not set the members from `disk_free` on.
MachineFigures ReadProcessFigures();

}  // namespace troupe
