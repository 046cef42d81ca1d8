// NodeTroubles: notices problems of a node: full memory, a full, blocked or damaged disk, a lack of
// file descriptors, and blocked workers. Reports them in the log and in `troupe status`.
//
// Used on the control loop only.
#pragma once

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/node/node_disk.h"
#include "troupe/actors/node/node_listener.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/runtime/host.h"

namespace troupe {

class NodeTroubles {
 public:
  // All arguments outlive this object. `disk` may be null.
  NodeTroubles(Machine& machine, const NodeDisk* disk, const NodeWorkers& workers,
               const NodeListener& listener)
      : machine_(machine), disk_(disk), workers_(workers), listener_(listener) {}
  KJ_DISALLOW_COPY(NodeTroubles);

  // Logs problems from now on, until the returned promise is dropped. Must be called when the
  // workers run.
  kj::Promise<void> Watch();
  // Returns the problems that the whole node has now, each as a sentence without a full stop.
  std::vector<std::string> Notices() const;
  DiskFigures disk_figures() const;
  void OnDamageFound(const std::string& damage);  // See NodeDisk::Prepare(). May be empty.
  void OnStatus(const WorkerStatus& sum) {
    has_damaged_replicas_ = sum.damaged + sum.losses.count > 0;
  }
  // Returns for how long the control loop has run without a pause. A node that has just started or
  // was paused has missed messages, so its silence says nothing about the network.
  absl::Duration SteadyFor() const;

 private:
  kj::Promise<void> WatchLoop(absl::Time last, ThreadTime then);
  void SayIfPaused(absl::Duration late, ThreadTime then) const;
  void Look(absl::Time now);
  std::string WhyNoRoom() const;
  std::string WhyDamaged() const;
  absl::Duration Stall() const {
    return disk_ == nullptr ? absl::ZeroDuration() : disk_->Unfinished();
  }
  void LookAtMemory(absl::Time now);

  Machine& machine_;
  const NodeDisk* const disk_;
  const NodeWorkers& workers_;
  const NodeListener& listener_;
  absl::Time steady_since_ = absl::InfiniteFuture();
  absl::Time looked_ = absl::InfinitePast();          // When WatchLoop() has last run.
  absl::Time say_full_again_ = absl::InfinitePast();  // When to log again that the disk is full.
  absl::Time say_damaged_again_ = absl::InfinitePast();
  std::string last_damage_;
  absl::Time found_damage_at_ = absl::InfinitePast();
  bool has_damaged_replicas_ = false;
  absl::Time say_exhausted_again_ = absl::InfinitePast();
  // How long the disk had been blocked when this was last logged.
  absl::Duration told_stall_ = absl::ZeroDuration();
  MemoryLevel peak_ = MemoryLevel::kEnough;  // The highest level of memory in the last seconds.
  absl::Time peak_at_ = absl::InfinitePast();
  // The highest level of memory that the log has named within the last minute.
  MemoryLevel told_memory_ = MemoryLevel::kEnough;
  absl::Time say_memory_again_ = absl::InfinitePast();
  // How many connections ended for slow transfers the log has reported.
  uint64_t told_transfers_ = 0;
  absl::Time say_transfers_again_ = absl::InfinitePast();
  bool looks_at_memory_ = false;
  kj::Promise<void> memory_look_ = nullptr;
};

}  // namespace troupe
