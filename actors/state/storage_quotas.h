// StorageQuotas: shares the memory and the disk of one node among the owners whose calls make its
// actors grow (docs/protocol.md P3.26). An *owner* is a user of a public port, the address of an
// anonymous user, or a client with `storage_quota = true`.
//
// All owners have the same quota, which falls as the room that is left gets smaller. So the owner
// with the most is refused first, and there is still room for the others at that point.
//
// Thread-safe, except for Look(). Source: Choudhury & Hahne, "Dynamic Queue Length Thresholds for
// Shared-Memory Packet Switches", 1998.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/actors/state/owner_bytes.h"
#include "troupe/runtime/host.h"

namespace troupe {

// Returns the quota of each owner. `free_bytes` may be taken before all growth is refused,
// `used_bytes` are in use for whatever purpose, and `counted_bytes` were charged to all owners.
int64_t StorageQuotaFor(int64_t free_bytes, int64_t used_bytes, int64_t counted_bytes);

class StorageQuotas {
 public:
  // Both arguments outlive this object. `machine` may be null. Reads the counts of the disk that an
  // earlier process has saved in its data directory.
  StorageQuotas(const MemoryBudget& memory, Machine* machine);

  // `owner` is a hash, and `bytes` may be negative.
  void Charge(StorageMedium medium, uint64_t owner, int64_t bytes);
  int64_t BytesOf(StorageMedium medium, uint64_t owner) const;
  int64_t Quota(StorageMedium medium) const;  // INT64_MAX while there is no limit.
  // Returns true if the owner would exceed the quota with `more_bytes`.
  bool IsOver(StorageMedium medium, uint64_t owner, int64_t more_bytes = 0) const;

  // Measures the disk, lets old counts fade, and saves those of the disk. Does not block. Call it
  // on the control loop at least once per second.
  void Look();

 private:
  int64_t QuotaOfMemory() const;
  int64_t QuotaOfDisk() const;
  void Fade(absl::Time now);
  void HalveOnDisk();
  kj::Promise<void> LookAtDisk();

  const MemoryBudget& memory_;
  Machine* const machine_;
  OwnerBytes in_memory_, on_disk_;
  std::atomic<int64_t> disk_free_ = 0, disk_size_ = 0;  // The size is 0 while it is not known.
  std::atomic<bool> has_unsaved_ = false;
  absl::Time next_halving_ = absl::InfiniteFuture();  // Set by the first Look().
  absl::Time next_disk_look_ = absl::InfinitePast(), next_saving_ = absl::InfinitePast();
  // Behind a pointer, because the destructor of a promise is declared to throw.
  std::unique_ptr<kj::Promise<void>> disk_look_;
};

}  // namespace troupe
