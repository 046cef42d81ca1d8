// ChangeList: says how far back a durable replica knows which actors have changed, so that a
// replica that returns need not compare the others (docs/protocol.md P3.30). Part of ReplicaDisk.
//
// Does no I/O and reads no clock. The list itself is on the disk (disk_write.h).
#pragma once

#include <algorithm>
#include <cstddef>

#include "absl/time/time.h"
#include "troupe/actors/replication/disk_write.h"

namespace troupe {

class ChangeList {
 public:
  ChangeList() = default;
  // For a replica that was read from the disk, where it had the batches up to `position`.
  ChangeList(Version since, bool has_entries, Version position)
      : since_(since), restored_(position), entries_(has_entries ? 1 : 0) {}

  void SetWanted(bool wanted) { wanted_ = wanted; }
  // Called with the first batch that the replica has after it was compared with another (P3.27).
  void OnChecked(Version batch) { checked_ = batch; }
  // A snapshot does not name the actors that came and went before it.
  void OnSnapshot(Version batch) { since_ = batch; }

  // Says in a write of images what becomes of the list.
  void Plan(absl::Time now, size_t entries, DiskWrite& write) {
    if (wanted_ && !IsOutdated(now)) {
      write.list = DiskWrite::List::kGrows;
      entries_ += entries;
      return;
    }
    if (entries_ > 0) write.list = DiskWrite::List::kIsErased;
    entries_ = 0;
    began_ = absl::InfiniteFuture();
    since_ = std::max(since_, write.mark);
  }
  bool IsOutdated(absl::Time now) {
    if (entries_ > 0) began_ = std::min(began_, now);
    return entries_ > 0 && (!wanted_ || entries_ > kEntriesMax || now - began_ > kAgeMax);
  }

  // Returns true if the list and the log name all that a replica with this mark and position lacks.
  bool Covers(Version mark, Version position) const {
    // Such a replica has acknowledged batches that this disk has lost.
    const bool ahead = mark > restored_ && mark < checked_;
    return mark != Version() && position >= since_ && !ahead;
  }
  // For the next process, which would not know of the batches that this one may have lacked.
  Version since_on_disk() const { return std::max(since_, checked_); }

 private:
  static constexpr size_t kEntriesMax = 1 << 17;  // A primary has them in memory to compare them.
  static constexpr absl::Duration kAgeMax = absl::Hours(24);  // It has keys of erased actors.

  Version since_;  // The list and the log name all changes after this batch.
  Version restored_, checked_;
  bool wanted_ = false;
  size_t entries_ = 0;  // How many were written.
  absl::Time began_ = absl::InfiniteFuture();
};

}  // namespace troupe
