// Slowness: why a node is much slower than the others (docs/protocol.md P3.25). Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace troupe {

enum class SlowCause : uint8_t {
  kDisk,
  kNetwork,
  kProcessor,  // Its worker is late, although it has no more work than the others.
  kLoad,       // Its worker is late because of its own work, which would move with the shards.
};
inline constexpr size_t kSlowCauses = 4;

// Returns the label of the cause in metrics.
inline const char* NameOf(SlowCause cause) {
  constexpr const char* kNames[kSlowCauses] = {"disk", "network", "processor", "load"};
  return kNames[static_cast<size_t>(cause)];
}

struct Slowness {
  SlowCause cause = SlowCause::kDisk;
  // A text that can follow the node's name, such as "is much slower than the other nodes: its disk
  // takes 30 ms".
  std::string why;
};

}  // namespace troupe
