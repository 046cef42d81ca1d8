// SimProcess: a simulated process, with its own clock.
// SimLoop: one event loop of a SimProcess, with its timers. Knows how long the loop's work takes.
// SimComputer: the simulated machine that a process runs on, with its address and ports. Remains
// when the process ends. (SimMachine is something else: the interface Machine of one process.)
//
// A dead SimProcess is destroyed only when the world ends, so that references to it remain valid.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/timer.h"
#include "troupe/runtime/clock.h"
#include "troupe/runtime/crash_note.h"
#include "troupe/runtime/random.h"
#include "troupe/runtime/user_code.h"
#include "troupe/runtime/work.h"
#include "troupe/sim/sim_schedule.h"
#include "troupe/sim/sim_work.h"

namespace troupe::internal {

class SimListener;
class SimDatagramSocket;
class SimConnection;
class SimTimerWait;
class SimProcess;

struct SimComputer {
  std::string name;
  std::string ip;
  uint32_t index = 0;
  absl::Duration wall_offset = absl::ZeroDuration();  // Wall clock minus true time.
  double speed = 1;                                   // Speed of the processor.
  // Share of the processor used by another program.
  double tenant = 0;
  uint64_t memory_limit = 0;                // 0 if there is no limit.
  std::function<uint64_t()> memory_in_use;  // Null if no memory counts as used.
  bool powered = true;
  // True while the whole machine is paused, not only the process.
  bool frozen = false;
  SimProcess* process = nullptr;                  // Null if no process runs.
  std::map<std::string, SimListener*> listeners;  // The key is a port, or "unix:/path".
  std::map<uint16_t, SimDatagramSocket*> datagram_ports;
  // Connections with an open end on this machine. The key is the connection's number.
  std::map<uint64_t, SimConnection*> connections;
  uint16_t next_port = 32768;
};

// Each process has its own clock, which starts at its own time and runs at its own rate.
class SimProcess final : public SimGate {
 public:
  SimProcess(SimSchedule& schedule, SimComputer& computer, uint64_t id, Random random,
             const SimWork& work);

  SimSchedule& schedule() { return schedule_; }
  SimComputer& computer() { return computer_; }
  Random& random() { return random_; }
  const SimWork& work() const { return work_; }

  // Sets how fast the clock of this process runs: 1.05 is 5 % fast. Adjusts pending timers.
  void SetClockRate(double rate);
  int64_t LocalTimeOf(int64_t virtual_time) const;

  std::function<void(const CrashFacts& facts)> crash;  // See SimCrash().

 private:
  friend class SimTimerWait;
  int64_t VirtualTimeOf(int64_t local) const;

  SimSchedule& schedule_;
  SimComputer& computer_;
  Random random_;
  const SimWork& work_;
  int64_t rate_ppb_ = 1'000'000'000;
  int64_t origin_virtual_;
  int64_t origin_local_;
  uint64_t last_timer_ = 0;
  std::map<uint64_t, SimTimerWait*> timers_;  // In order of creation.
};

class SimLoop final : public SimThread, public Clock, public kj::Timer {
 public:
  explicit SimLoop(SimProcess& process) : SimThread(process), process_(process) {}

  SimProcess& process() { return process_; }
  SimComputer& computer() { return process_.computer(); }
  bool dead() const { return process_.dead(); }

  // Returns the process's current time, which advances while the loop does work. In contrast, the
  // kj::Timer's now() stays at the time when the loop last polled its sockets.
  absl::Time Now() const override;
  // Returns virtual time plus the offset of this machine's wall clock. This clock does not drift,
  // because real wall clocks are synchronized from outside.
  absl::Time WallNow() const override;
  kj::TimePoint now() const override;
  kj::Promise<void> atTime(kj::TimePoint time) override;
  kj::Promise<void> afterDelay(kj::Duration delay) override;

  void Spend(Work work, size_t amount);
  void SpendOnSocket(size_t bytes);
  // Keeps the loop busy with `code` for `time`, from the end of the present event on.
  kj::Promise<void> Block(UserCode code, absl::Duration time);
  // Returns the code for which Block() keeps the loop busy now, if any.
  UserCode blocker() const { return busy() ? blocker_ : UserCode(); }
  uint64_t pauses() const { return pauses_; }
  // See ThreadTime. The loop waits for the processor while a tenant has it.
  absl::Duration awake() const { return awake_; }
  absl::Duration waited() const { return waited_; }

 private:
  bool busy() const { return busy_until() > process_.schedule().now(); }
  bool TakesTime() const override { return process_.work().takes_time() || busy(); }
  void OnWake() override {
    ++pauses_;
    if (blocker_) blocker_ = {};
    Spend(process_.work().wake);
  }
  void Spend(absl::Duration time);
  int64_t DoneAt() const { return std::max(process_.schedule().now(), busy_until()); }

  SimProcess& process_;
  UserCode blocker_;
  uint64_t pauses_ = 0;
  absl::Duration awake_, waited_;
};

}  // namespace troupe::internal
