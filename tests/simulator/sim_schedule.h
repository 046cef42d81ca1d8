// SimSchedule: the virtual time, and the future events of the whole simulation in the order in
// which they will happen.
//
// Each event is an entry of the schedule. An entry runs at its time; entries with the same time run
// in the order in which they were added. An entry may belong to a SimGate (a simulated process).
// Then the entry waits while the process is paused, and is dropped when the process dies. An entry
// may also belong to a SimThread of that process. Then it waits while the thread is busy.
//
// Units: virtual nanoseconds since the start of the world.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "kj/function.h"

namespace troupe::internal {

class SimGate;
class SimThread;

// The kind of an event. It is a part of the hash that trace_hash() returns.
enum class SimEvent : uint64_t {
  kScript = 1,
  kTimer,
  kPost,
  kWake,
  kOffload,
  kSegment,
  kCredit,
  kReset,
  kDial,
  kDatagram,
  kDatagramRefused,
  kDisk,
  kExit,
  kFault,
  kFree,
};

class SimSchedule {
 public:
  using Id = uint64_t;  // Identifies an entry of the schedule. 0 means no entry.

  int64_t now() const { return now_; }
  absl::Time Now() const { return absl::FromUnixNanos(now_); }

  // Returns the virtual time at which a packet that is sent now leaves its machine. That is the
  // time at which the running thread finishes its current work.
  int64_t leaves() const;

  Id At(int64_t when, SimEvent kind, SimGate* gate, kj::Function<void()> run);
  Id At(int64_t when, SimEvent kind, SimThread& thread, kj::Function<void()> run);
  // Runs `run` after `delay`. If a thread is running, the delay begins only when the thread has
  // finished its current work (see leaves()).
  Id After(absl::Duration delay, SimEvent kind, SimGate* gate, kj::Function<void()> run) {
    return At(leaves() + Wait(delay), kind, gate, kj::mv(run));
  }
  Id After(absl::Duration delay, SimEvent kind, SimThread& thread, kj::Function<void()> run) {
    return At(leaves() + Wait(delay), kind, thread, kj::mv(run));
  }
  // Runs `run` as soon as the thread is neither busy nor paused, or never if its process is dead.
  // If `run` has to be scheduled, returns an id for Cancel(). Returns 0 if `run` has already run
  // within this call, or will never run.
  Id Wake(SimThread& thread, kj::Function<void()> run);
  // Like Wake() above, but runs `run` on the control thread of the simulated process `gate`.
  Id Wake(SimGate& gate, kj::Function<void()> run);
  void Cancel(Id id);

  // Runs the next entry if it is due by `limit`. Otherwise advances time to `limit` and returns
  // false.
  bool RunNext(int64_t limit);
  // Returns true if the next entry is due by `limit` and comes from a socket, a timer or another
  // loop.
  bool NextIsInput(int64_t limit) const;
  // Call this when a scheduled event, and all code that it has triggered, has finished. Until the
  // next event, no simulated thread counts as running.
  void EndTurn() { running_ = nullptr; }
  bool empty() const { return queue_.empty(); }
  void Clear();

  void Pause(SimGate& gate);
  void Resume(SimGate& gate);
  void Kill(SimGate& gate);
  // The first half of Kill(), which the process's own code may call: it sends nothing any more.
  void Silence(SimGate& gate);

  // Returns a hash of all events so far. Runs with equal seeds have equal hashes.
  uint64_t trace_hash() const { return hash_; }
  void Mix(uint64_t value);
  void Mix(std::span<const std::byte> bytes);

 private:
  friend class SimGate;
  friend class SimThread;
  struct Key {
    int64_t when;
    uint64_t order;
    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Entry {
    Id id;
    SimEvent kind;
    SimGate* gate;
    SimThread* thread;
    kj::Function<void()> run;
  };
  using Queue = std::map<Key, Entry>;
  struct Place {
    Queue* queue;
    Key key;
  };

  static int64_t Wait(absl::Duration delay) {
    return std::min(absl::ToInt64Nanoseconds(delay), INT64_MAX / 4);
  }
  Id Add(int64_t when, Entry&& entry);
  void Insert(Queue& queue, Key key, Entry&& entry);
  void Run(Entry& entry);
  void StandInLine(SimThread& thread, Key key, Entry&& entry);
  void RunFirstInLine(SimThread& thread);
  void CallWhenFree(SimThread& thread);
  void CountAtThisInstant();

  int64_t now_ = 0;
  uint64_t last_order_ = 0;
  Id last_id_ = 0;
  uint64_t hash_ = 0x9E3779B97F4A7C15ull;
  uint64_t at_this_instant_ = 0;
  Queue queue_;
  absl::flat_hash_map<Id, Place> places_;
  SimThread* running_ = nullptr;
};

// What the schedule knows about a simulated process: its entries, and whether the process is paused
// or dead. A SimGate must outlive its entries.
class SimGate {
 public:
  explicit SimGate(uint64_t id) : gate_id_(id) {}
  SimGate(const SimGate&) = delete;
  SimGate& operator=(const SimGate&) = delete;

  bool paused() const { return paused_; }
  bool dead() const { return dead_; }
  uint64_t gate_id() const { return gate_id_; }

 private:
  friend class SimSchedule;
  friend class SimThread;
  uint64_t gate_id_;
  bool paused_ = false;
  bool dead_ = false;
  SimSchedule::Queue held_;  // Entries that came due while the process was paused.
  std::vector<SimThread*> threads_;
};

// One thread of a simulated process. The thread runs one entry at a time, and may be busy for a
// while after each. It lives as long as its SimGate (the process).
class SimThread {
 public:
  explicit SimThread(SimGate& gate) : gate_(gate) { gate.threads_.push_back(this); }
  SimThread(const SimThread&) = delete;
  SimThread& operator=(const SimThread&) = delete;

 protected:
  ~SimThread() = default;
  // Returns true if this thread's work takes virtual time. By default it takes none (SimWork).
  virtual bool TakesTime() const = 0;
  virtual void OnWake() = 0;  // Called when an entry is about to run.
  // Keeps the thread busy for `nanoseconds` longer.
  void BeBusy(int64_t nanoseconds, int64_t now) {
    busy_until_ = std::max(busy_until_, now) + nanoseconds;
  }
  int64_t busy_until() const { return busy_until_; }

 private:
  friend class SimSchedule;
  SimGate& gate_;
  int64_t busy_until_ = 0;
  SimSchedule::Queue line_;  // Entries that came due while the thread was busy.
  SimSchedule::Id free_ = 0;
};

inline int64_t SimSchedule::leaves() const {
  return running_ == nullptr ? now_ : std::max(now_, running_->busy_until_);
}

}  // namespace troupe::internal
