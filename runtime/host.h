// Host and Machine: everything that a node uses outside its own memory.
//
// These interfaces separate troupe from the outside world. In production they use threads with
// libuv loops (uv_machine.h), in tests the simulator's virtual time, network and disks
// (sim_world.h). Code above runtime/ gets a Host& or a Machine& in its constructor and takes time,
// randomness, sockets and threads only from there: no globals, no thread-locals, no wall clock.
//
// Threads: a Host belongs to one event loop and is used only there. Only Post(), PostControl() and
// Sample() may be called from other threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <typeindex>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kj/async.h"
#include "kj/function.h"
#include "kj/memory.h"
#include "kj/timer.h"
#include "troupe/runtime/clock.h"
#include "troupe/runtime/crash_note.h"
#include "troupe/runtime/data_directory.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/log.h"
#include "troupe/runtime/log_files.h"
#include "troupe/runtime/machine_figures.h"
#include "troupe/runtime/network.h"
#include "troupe/runtime/random.h"
#include "troupe/runtime/record_store.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

class BlockingThread;  // Defined in blocking_thread.h, like the next two.
class ThreadHandle;
struct ThreadOptions;

// How a thread has spent its time since it started.
struct ThreadTime {
  absl::Duration ran;
  // Time in which the thread was ready to run but got no processor, because other threads used the
  // processors or because the container has a CPU limit.
  absl::Duration waited;
  // Time in which the event loop did not wait for events. Unlike `ran`, it includes code that
  // blocks. Valid only on the loop's own thread.
  absl::Duration awake = {};
};

// What an event loop is doing at one moment.
struct LoopSample {
  // How often the loop has run out of work. The number stands still while the loop is blocked.
  uint64_t pauses = 0;
  UserCode code;          // Empty if no actor's code is running.
  absl::Duration waited;  // See ThreadTime.
};

class Host;

// The objects of which a module needs one for each event loop, such as a client that keeps
// connections open. Each is made from the Host at its first use, and destroyed with the loop.
class LoopServices {
 public:
  template <typename Service>
  Service& Get(Host& host) {
    std::shared_ptr<void>& service = services_[typeid(Service)];
    if (service == nullptr) service = std::make_shared<Service>(host);
    return *static_cast<Service*>(service.get());
  }

 private:
  std::map<std::type_index, std::shared_ptr<void>> services_;
};

// The clock, timers, network and other services that one event loop uses.
class Host {
 public:
  virtual ~Host() noexcept(false) = default;

  virtual Clock& clock() = 0;
  virtual kj::Timer& timer() = 0;
  virtual Random& random() = 0;
  virtual Network& network() = 0;
  virtual LoopServices& services() = 0;
  virtual const Log& log() const = 0;

  // Returns 128 random bits that nobody can guess, from the operating system (in simulation: from
  // the seed).
  virtual Id128 RandomId() = 0;

  // Runs `work` on this Host's loop. May be called from any thread; work posted by one thread runs
  // in the order of its posts. Returns false, and drops `work`, if the inbox is full (kInboxBound)
  // or the loop has stopped. The caller should then fail with OVERLOADED. `work` must not throw.
  [[nodiscard]] virtual bool Post(kj::Function<void()> work) = 0;

  // Like Post(), but also works if the inbox is full. Only for work that must not be dropped and
  // cannot pile up: new cluster maps, and replies to work that came through Post(). Returns false
  // only if the loop has stopped.
  virtual bool PostControl(kj::Function<void()> work) = 0;

  // Returns how this loop's thread has spent its time. `ran` is zero in simulation. It and `waited`
  // are zero if Linux does not report them. A call takes 2 us.
  virtual ThreadTime thread_time() const = 0;
  // Lets another thread see what this loop is doing. The loop must be running.
  virtual LoopSample Sample() const { return {}; }

  // Runs blocking or long work of the program on a thread of the WorkPool (work_pool.h), which is
  // separate from the threads used for files. Resolves on this loop. Rejects with the exception
  // that `work` threw, or with OVERLOADED if too much work waits for a thread. The promise may be
  // dropped at any time.
  virtual kj::Promise<void> Offload(kj::Function<void()> work) = 0;
  // Like Offload(), but uses the threads for files, so that a short read never waits for the
  // program's work.
  virtual kj::Promise<void> OffloadRead(kj::Function<void()> work) { return Offload(kj::mv(work)); }

  RecentRuns& recent_runs() { return recent_runs_; }

 private:
  RecentRuns recent_runs_;
};

// How many entries of posted work may wait for one event loop. If all of them are calls, they take
// about 10 MB.
inline constexpr size_t kInboxBound = 65536;

// Identifies a process, so that a peer on the same machine can notice when the process ends. A
// field is zero if its value is unknown.
struct ProcessIdentity {
  int64_t pid = 0;
  uint64_t start_time = 0;  // In clock ticks since the machine's boot; field 22 of /proc/PID/stat.
  uint64_t pid_namespace = 0;  // Inode of /proc/self/ns/pid.
  // Hash of /proc/sys/kernel/random/boot_id, which identifies the machine.
  uint64_t boot_id_hash = 0;
};

// The object that a node has on each of its worker threads. It is made, used and destroyed on the
// event loop of that thread.
class WorkerBody {
 public:
  virtual ~WorkerBody() noexcept(false) = default;
};

// The process of one node: its control loop, its workers and its data directory.
class Machine {
 public:
  virtual ~Machine() noexcept(false) = default;

  virtual Host& control() = 0;

  // Starts `count` worker loops and calls `make` once on each. Resolves when all WorkerBody objects
  // exist; rejects if `make` threw. Call it from the control loop, and call it again only after
  // StopWorkers().
  virtual kj::Promise<void> StartWorkers(
      size_t count, kj::Function<kj::Own<WorkerBody>(size_t index, Host& host)> make) = 0;
  // Destroys each WorkerBody on its own loop, and joins the threads. Call it from the control loop.
  virtual void StopWorkers() = 0;
  virtual size_t worker_count() const = 0;
  virtual Host& worker(size_t index) = 0;  // Other loops may only post to this Host.

  // Starts a thread that may block (blocking_thread.h). May be called from any thread. Destroy the
  // handle before the machine. Throws if the system has no thread or no file descriptor left.
  virtual kj::Own<ThreadHandle> StartThread(ThreadOptions options,
                                            kj::Function<void(BlockingThread&)> body) = 0;

  // Null when the node keeps nothing on disk.
  virtual DataDirectory* data_directory() = 0;
  // Null if the node stores nothing on disk. The record store outlives the workers.
  // RecordStore::Scan() blocks, so call it through Host::Offload().
  virtual RecordStore* record_store() = 0;
  // The files of the write-ahead log. A machine has them if it has a record store.
  virtual LogFiles* log_files() { return nullptr; }

  // Returns the path of the data directory, in which modules may keep files, or an empty text if
  // there is none. Returns nullopt if the machine has no real files. May be called from any thread.
  virtual std::optional<std::string> files_path() const { return std::nullopt; }

  virtual ProcessIdentity process() const = 0;
  // Returns this process's use of resources, such as processor time, memory and open files. All
  // numbers are 0 in simulation. A call takes up to a millisecond.
  virtual MachineFigures figures() const { return {}; }
  // Sets the note that this process leaves on its disk, and sends as a datagram to `addresses`, if
  // it crashes. Call this function and the next two on the control loop.
  virtual void PrepareCrashNote(const CrashNote& /*note*/,
                                const std::vector<std::string>& /*addresses*/) {}
  // Returns the note that an earlier process has left on the disk, until ForgetLastCrash().
  virtual std::optional<CrashNote> last_crash() const { return std::nullopt; }
  virtual void ForgetLastCrash() {}
  // Returns how many bytes of memory the process holds that the system cannot take back. May be
  // called from any thread, and takes a few microseconds.
  virtual uint64_t memory_in_use() const { return 0; }
  // Resolves to how many bytes of memory the process may use now, which is 0 if it has no limit.
  // Resolves to nullopt if the limit cannot be read. Call it on the control loop.
  virtual kj::Promise<std::optional<uint64_t>> ReadMemoryLimit() {
    return std::optional<uint64_t>();
  }
  // Returns free memory to the system. Resolves to the bytes of memory_in_use() that are free but
  // could not be returned. The process can still use them. Call it on the control loop.
  virtual kj::Promise<uint64_t> TidyMemory() { return uint64_t{0}; }
  // Returns a promise that resolves when `process` has ended, which proves that the process is
  // dead. Returns nullopt if the process has already ended, or cannot be watched because it runs on
  // another machine or in another pid namespace.
  virtual std::optional<kj::Promise<void>> WatchExit(const ProcessIdentity& process) = 0;

  // Runs `work`, such as reading a file, outside the event loop. May be called on the control loop
  // and on workers' loops. Resolves on the calling loop, or rejects with the exception that `work`
  // threw.
  virtual kj::Promise<void> Offload(kj::Function<void()> work) = 0;
};

}  // namespace troupe
