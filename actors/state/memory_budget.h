// MemoryBudget: how much memory a node may use, and how full this memory is (docs/protocol.md
// P3.26). WorkerMemory: what one worker knows about the memory of its own node and of other nodes.
//
// The budget counts no objects. It asks the machine what the whole process uses, so that the memory
// of the program, of libraries and of connections counts, too.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/rpc/peer_buffers.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// Each level includes the measures of the levels before it. These numbers are sent to other nodes.
enum class MemoryLevel : uint8_t {
  kEnough,
  kLow,   // The node warns, and drops idle objects.
  kFull,  // New actors are refused, and so are calls that grow and can be undone without a trace.
  kOverfull,   // Every turn that grows is refused. The node takes no spare replicas of shards.
  kExhausted,  // Every call that does not shrink is refused, because its answer needs memory.
};

// Where the state of an actor stays: that of a durable type leaves the memory.
enum class StorageMedium : uint8_t { kMemory, kDisk };
class StorageQuotas;

// Thread-safe, except for Look().
class MemoryBudget {
 public:
  MemoryBudget();  // Has no limit.
  // `setting_bytes` lowers the limit of the machine, unless it is 0. `machine` outlives the budget.
  MemoryBudget(Machine& machine, uint64_t setting_bytes, size_t workers);
  ~MemoryBudget();

  // Reads how much memory is in use, and sets the level. Takes a few microseconds.
  void Measure();
  // Does the slow part: follows changes of the limit, and returns free memory to the system. Call
  // it on the control loop a few times per second, but not before its last promise has resolved.
  kj::Promise<void> Look();

  MemoryLevel level() const { return level_.load(std::memory_order_relaxed); }
  // Returns the highest level since the last call, which may have lasted only a moment.
  MemoryLevel TakePeak() { return peak_.exchange(level()); }
  uint64_t limit_bytes() const { return limit_; }  // 0 if there is no limit.
  uint64_t used_bytes() const { return used_; }
  uint64_t BytesAt(MemoryLevel level) const;  // The use at which a level from kLow on begins.

  // Returns how long an actor's object may be idle at the present level.
  absl::Duration IdleTimeMax() const;
  // Returns how many bytes of state a worker may load or save in each WorkerMemory::kPace, at the
  // present level.
  size_t CopiedBytesMax() const;
  // Returns how many connections of one kind a worker may accept from clients.
  size_t ConnectionsMax() const;
  // Returns how many bytes of unanswered calls a worker may hold before it refuses a call of
  // `call_bytes`, at the present level.
  size_t HeldCallBytesMax(size_t call_bytes) const;
  // Returns the highest quota of one account in the AnswerQuotas of a worker: a quarter of the
  // limit, divided among the workers.
  size_t AnswerQuotaBytes() const { return limit_ == 0 ? SIZE_MAX : limit_ / 4 / workers_; }
  // While memory is low, a node loads only one large actor at a time, or several might fill the
  // memory together, and none be complete (P3.29). Returns null if another load has the permit,
  // which it gives back by dropping the result.
  std::shared_ptr<void> TakeLoadPermit();
  PeerBuffers::Room& buffers() { return buffers_; }
  StorageQuotas& storage_quotas() { return *storage_quotas_; }

 private:
  void SetLimit(uint64_t of_machine);

  Machine* const machine_ = nullptr;
  const uint64_t setting_ = 0;
  const size_t workers_ = 1;
  std::atomic<uint64_t> limit_ = 0;
  std::atomic<uint64_t> used_ = 0;
  std::atomic<uint64_t> reusable_ = 0;  // Resident, but free when Look() last checked.
  std::atomic<MemoryLevel> level_ = MemoryLevel::kEnough;
  std::atomic<MemoryLevel> peak_ = MemoryLevel::kEnough;
  std::atomic<bool> load_permit_taken_ = false;
  absl::Time next_limit_ = absl::InfinitePast();
  absl::Time next_tidying_ = absl::InfinitePast();
  PeerBuffers::Room buffers_;
  const std::unique_ptr<StorageQuotas> storage_quotas_;
};

// Used on one event loop only.
class WorkerMemory {
 public:
  explicit WorkerMemory(MemoryBudget& budget) : budget_(budget) {}

  // Called when the worker has taken about `bytes` of memory. Measures again after enough of them,
  // because a worker can fill much memory between two ticks.
  void OnTaken(size_t bytes) {
    if ((unmeasured_bytes_ += bytes) < kMeasureEveryBytes) return;
    unmeasured_bytes_ = 0;
    budget_.Measure();
  }
  // Loading or saving an actor copies its state, and the copies stay until the object ends or the
  // change is replicated. Many actors that did so at once would need the memory a second time. So
  // while memory is low, a worker copies only a part of it in each kPace. Returns nullopt if an
  // actor may copy `bytes` now, and otherwise the time at which it may ask again.
  static constexpr absl::Duration kPace = absl::Milliseconds(50);
  std::optional<absl::Time> WaitToCopy(absl::Time now, size_t bytes);

  MemoryBudget& budget() const { return budget_; }
  MemoryLevel level() const { return budget_.level(); }

  // The level and the limit that another node has last reported. The limit 0 stands for none.
  void SetLevelOf(Boot node, MemoryLevel level, uint64_t limit_bytes = 0);
  MemoryLevel LevelOf(Boot node) const;
  uint64_t LimitOf(Boot node) const;
  // Returns true if this node or any other one has reached `level`.
  bool AnyAt(MemoryLevel level) const { return std::max(budget_.level(), highest_other_) >= level; }
  // Returns true if a disk that is nearly full refuses the same growth as memory at `level` does.
  // It counts like overfull memory (P3.32).
  static bool LowDiskReaches(MemoryLevel level) {
    return level == MemoryLevel::kFull || level == MemoryLevel::kOverfull;
  }
  void SetLowDisks(bool any) { low_disks_ = any; }
  // Returns true if some shard may have to refuse the growth that `level` forbids. This is a quick
  // test before the one for a particular shard.
  bool MayRefuse(MemoryLevel level) const {
    return AnyAt(level) || (low_disks_ && LowDiskReaches(level));
  }

  // Remembers the methods, reminders and the like that have grown an actor beyond kOverfull in a
  // turn that could not be undone, so that their next runs can be refused. They are forgotten when
  // there is room again. A Code is the actor type and the place (UserCode).
  using Code = std::pair<uint64_t, const char*>;
  void NoteOvergrowth(Code code) { overgrown_.insert(code); }
  bool HasOvergrown(Code code) {
    if (!overgrown_.empty() && !MayRefuse(MemoryLevel::kOverfull)) overgrown_.clear();
    return overgrown_.contains(code);
  }
  // The same for those that have grown an actor beyond its own limit (activation/row_limits.h).
  // They are not forgotten, because their runs are refused only at actors that are that large.
  void NoteOversize(Code code) { oversizing_.insert(code); }
  bool HasOversized(Code code) const { return oversizing_.contains(code); }

  // Remembers an owner that is over its storage quota, and has grown an actor in a turn that could
  // not be refused. OverdrawnOwners() returns those that are still over it, for ten minutes. The
  // worker announces them as congested, so that other nodes refuse them, too (storage_quota.h).
  void NoteOverdrawn(absl::Time now, StorageMedium medium, uint64_t owner);
  std::vector<uint64_t> OverdrawnOwners(absl::Time now);

 private:
  static constexpr size_t kMeasureEveryBytes = 512 << 10;

  MemoryBudget& budget_;
  size_t unmeasured_bytes_ = 0;
  size_t copied_bytes_ = 0;
  absl::Time pace_ends_ = absl::InfinitePast();
  std::set<Code> overgrown_, oversizing_;
  std::map<Boot, uint64_t> limits_;
  std::map<std::pair<StorageMedium, uint64_t>, absl::Time> overdrawn_;  // Until when.
  std::map<Boot, MemoryLevel> others_;  // Only nodes whose memory is at least full.
  MemoryLevel highest_other_ = MemoryLevel::kEnough;
  bool low_disks_ = false;
};

}  // namespace troupe
