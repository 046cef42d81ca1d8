// SimWorld: simulates a whole cluster in one thread: virtual time, machines, network, disks,
// faults.
//
//   SimWorld world(seed);
//   Machine& a = world.AddMachine("a");
//   world.OnDestroy("a", [&]() { node = nullptr; });
//   world.RunUntil([&]() { return node->ready(); }, absl::Seconds(10));
//   world.Kill("a", SimDiskAfter::kKeep);
//
// Virtual time passes only while the world runs, and jumps from event to event. During an event,
// time passes only for the event loop that is working, and only if work takes time
// (SimOptions::work). Equal seeds give equal runs, which trace_hash() can confirm. Each machine has
// a name and one address, "10.0.0.N", and reaches itself as 127.0.0.1.
//
// A killed process first stops responding: its timers, posts and promises never fire again, and
// everything that it sends is dropped. Only then the function given to OnDestroy() destroys the
// process's objects. While a process is paused, its clock continues, and its kernel accepts
// connections and stores received bytes. The process sees these after Resume().
//
// Threads: use a SimWorld on one thread only. The world makes the KJ event loop of that thread.
// Call the functions that cause faults from outside the loop or from After(), never from code that
// runs on the faulty machine. Destroy everything made with the world before the world itself.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/runtime/host.h"
#include "troupe/sim/sim_disk.h"
#include "troupe/sim/sim_log.h"
#include "troupe/sim/sim_network.h"
#include "troupe/sim/sim_work.h"

namespace troupe {

enum class SimDiskAfter { kKeep, kErase };
enum class SimStorage { kDisk, kNone };
enum class SimPause {
  kProcess,  // Like SIGSTOP: the kernel still answers the peers.
  kMachine   // Like a paused virtual machine: the peers get no answer at all.
};
enum class SimHardware {
  kOneEach,  // Each machine has its own hardware. No machine can watch another one's process.
  kShared    // All machines share their hardware. Each can watch the processes of the others.
};

struct SimOptions {
  SimLink link = {};
  SimHardware hardware = SimHardware::kOneEach;
  size_t stream_window = 256 * 1024;  // Writes wait while the peer has this many unread bytes.
  LogLevel log_level = LogLevel::kInfo;
  size_t log_lines_max = 1000;
  SimWork work = {};  // By default, work takes no virtual time.
  // Messages and timers that are due within this time of each other are delivered as one batch,
  // before any event loop reacts to them. This imitates a real loop, which may find several sockets
  // ready in one poll. Ignored if computing takes virtual time (see `work`).
  absl::Duration together = absl::ZeroDuration();
};

class SimWorld {
 public:
  explicit SimWorld(uint64_t seed, SimOptions options = {});
  ~SimWorld() noexcept(false);
  SimWorld(const SimWorld&) = delete;
  SimWorld& operator=(const SimWorld&) = delete;

  // Adds a machine and starts a process on it. With SimStorage::kNone, Machine::data_directory() is
  // null.
  Machine& AddMachine(std::string_view name, SimStorage storage = SimStorage::kDisk);
  Machine& machine(std::string_view name);  // The machine's current or last process.
  bool alive(std::string_view name);
  std::string Ip(std::string_view name);
  // Adds a DNS name: from now on, Network::Resolve() turns `name` into the addresses of `machines`.
  void AddName(std::string_view name, std::vector<std::string> machines);
  // Sets a function that destroys the test's objects on that machine. The function is called when
  // the machine's current process dies, but not when the world ends.
  void OnDestroy(std::string_view name, kj::Function<void()> destroy);

  absl::Time Now() const;
  void RunFor(absl::Duration duration);
  // Runs until `done` returns true, which is checked after every event. Returns false if `limit`
  // passes first.
  bool RunUntil(kj::Function<bool()> done, absl::Duration limit);
  // Sets a function that runs after every event of RunFor() and RunUntil(), when the loop is idle;
  // null removes it. The function must not make time pass.
  void OnStep(kj::Maybe<kj::Function<void()>> step);
  // Returns the WaitScope to pass to promise.wait(). Such a wait() fails if the simulation has no
  // event left that could resolve the promise.
  kj::WaitScope& scope();
  // Calls `step`, a part of the test, after `delay`.
  void After(absl::Duration delay, kj::Function<void()> step);

  void Kill(std::string_view name, SimDiskAfter disk);
  // Kills the process by turning the machine off. Dials and streams to that machine get no
  // answer, and its peers see no end of their streams.
  void PowerOff(std::string_view name, SimDiskAfter disk);
  // Starts a new process on the same machine. The previous process must be dead.
  Machine& Restart(std::string_view name);
  void Pause(std::string_view name, SimPause what = SimPause::kProcess);
  void Resume(std::string_view name);
  // Sets how fast the clock of the machine's process runs: 1.05 is 5 % fast.
  void SetClockRate(std::string_view name, double rate);
  // Sets the speed of the machine's processor, which is 1 by default. At 0.1 all work takes ten
  // times as long (SimWork).
  void SetSpeed(std::string_view name, double speed);
  // Simulates another program that takes `share` of the machine's processor time. `share` must be
  // below 1, and applies until the next call.
  void SetTenant(std::string_view name, double share);
  // Limits the memory of the machine's processes; 0 removes the limit. A node notices that within a
  // second. The simulator does not count memory: `in_use` says how many bytes are in use.
  void SetMemory(std::string_view name, uint64_t limit_bytes, std::function<uint64_t()> in_use);
  // Sets the machine's wall clock to `offset` ahead of the true time. Before the first call, each
  // wall clock is up to 50 ms off.
  void SetWallClock(std::string_view name, absl::Duration offset);

  void Partition(std::string_view a, std::string_view b);
  void PartitionOneWay(std::string_view from, std::string_view to);
  void Heal(std::string_view a, std::string_view b);
  void Isolate(std::string_view name);
  void HealAll();
  // Returns true if packets pass between the two machines in both directions.
  bool Reaches(std::string_view a, std::string_view b) const;
  void SetLink(std::string_view a, std::string_view b, SimLink link);
  void ClearLink(std::string_view a, std::string_view b);  // Restores the default link.
  void SetDefaultLink(SimLink link);
  // Resets all current connections between the two machines, as a firewall may do.
  void ResetConnections(std::string_view a, std::string_view b);
  // Simulates a firewall that loses track of the fraction `share` of the current connections
  // between two machines, and silently drops their packets. New connections and datagrams still
  // pass. With SimWays::kOne, only packets from `from` to `to` are dropped. But these include TCP
  // acknowledgements, so the other direction soon stalls as well.
  void ForgetConnections(std::string_view from, std::string_view to, SimWays ways = SimWays::kBoth,
                         double share = 1);
  // Returns the time of the last ForgetConnections() between the two machines, or
  // absl::InfinitePast() if there was none.
  absl::Time LastForgotten(std::string_view a, std::string_view b);
  // Returns the current properties of the link from one machine to the other. Returns nullopt if
  // the network is partitioned, or if a firewall refuses dials.
  std::optional<SimLink> Route(std::string_view from, std::string_view to);
  // Makes a simulated firewall refuse dials from one machine to the other, until Allow().
  void Refuse(std::string_view from, std::string_view to);
  void Allow(std::string_view from, std::string_view to);

  SimDisk& disk(std::string_view name);
  Random& random();  // For random choices of the test.
  const SimLog& log() const;
  uint64_t seed() const;
  uint64_t trace_hash() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe
