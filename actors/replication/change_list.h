// ChangeList: says how far back a durable replica knows which actors have changed (docs/protocol.md
// P3.30). Part of ReplicaDisk.
//
// While a node is away, the other replicas list on their disks the actors that change. When it
// returns, the primary compares only these actors, and not the whole shard. This class decides when
// that list grows and when it is erased, and whether it reaches back far enough.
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

  // The list is wanted while the shard lacks a replica that may return.
  void SetWanted(bool wanted) { wanted_ = wanted; }
  // Called with the first batch that the replica has after it was compared with another (P3.27).
  void OnChecked(Version batch) { checked_ = batch; }
  // Called when this replica has caught up by a snapshot. The list then begins again, because a
  // snapshot does not name the actors that came and went before it.
  void OnSnapshot(Version batch) { since_ = batch; }

  // Decides whether the checkpoint `write` adds its `entries` actors to the list, or erases the
  // list.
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
  // Returns true if the list should be erased, because it is not wanted, too long or too old.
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
  // Returns the value of `since` for the next process. That process will not know the span in which
  // this disk may have lost batches, so its list must not reach back into that span.
  Version since_on_disk() const { return std::max(since_, checked_); }

 private:
  // A primary has all entries in memory while it compares them.
  static constexpr size_t kEntriesMax = 1 << 17;
  // The list has the keys of erased actors, which must not stay for ever.
  static constexpr absl::Duration kAgeMax = absl::Hours(24);

  Version since_;  // The list and the log name all changes after this batch.
  // The position that was read from the disk, and the first batch after it. If the disk was set
  // back, the lost batches lie between these two.
  Version restored_, checked_;
  bool wanted_ = false;
  size_t entries_ = 0;  // How many entries this process has added, plus one if it found a list.
  absl::Time began_ = absl::InfiniteFuture();
};

}  // namespace troupe
