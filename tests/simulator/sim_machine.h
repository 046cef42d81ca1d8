// SimHost and SimMachine: the Host and the Machine of one simulated process. The control loops and
// the workers of all simulated processes run on a single real event loop, that of the SimWorld.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "troupe/runtime/host.h"
#include "troupe/sim/sim_disk.h"
#include "troupe/sim/sim_fabric.h"
#include "troupe/sim/sim_process.h"

namespace troupe::internal {

class SimHost final : public Host {
 public:
  SimHost(SimProcess& process, SimFabric& fabric, const SimDisk& disk, Random random, Log log)
      : process_(process),
        disk_(disk),
        loop_(process),
        random_(random),
        network_(fabric, loop_),
        log_(std::move(log)) {}

  Clock& clock() override { return loop_; }
  kj::Timer& timer() override { return loop_; }
  Random& random() override { return random_; }
  Network& network() override { return network_; }
  LoopServices& services() override { return services_; }
  const Log& log() const override { return log_; }
  Id128 RandomId() override { return random_.NextId(); }
  bool Post(kj::Function<void()> work) override;
  bool PostControl(kj::Function<void()> work) override;
  LoopSample Sample() const override { return {loop_.pauses(), loop_.blocker(), {}}; }
  ThreadTime thread_time() const override { return {{}, loop_.waited(), loop_.awake()}; }
  kj::Promise<void> Offload(kj::Function<void()> work) override;
  kj::Promise<void> OffloadRead(kj::Function<void()> work) override;

  void Stop() { stopped_ = true; }
  SimLoop& loop() { return loop_; }

 private:
  void Enqueue(kj::Function<void()> work, size_t counts);

  SimProcess& process_;
  const SimDisk& disk_;
  SimLoop loop_;
  Random random_;
  SimNetwork network_;
  Log log_;
  bool stopped_ = false;
  size_t inbox_ = 0;
  LoopServices services_;
};

class SimExitWait;

// All simulated processes, and the WatchExit() calls that wait for their end.
struct SimExits {
  bool same_hardware = false;
  struct Run {
    SimProcess* process;
    std::vector<SimExitWait*> watchers;
  };
  std::map<int64_t, Run> runs;  // The key is the pid.
};

class SimMachine final : public Machine {
 public:
  SimMachine(SimProcess& process, SimFabric& fabric, SimExits& exits, LogSink& log, SimDisk& disk,
             kj::Own<DataDirectory> directory, kj::Own<RecordStore> records);
  ~SimMachine() noexcept(false);

  Host& control() override { return control_; }
  kj::Promise<void> StartWorkers(
      size_t count, kj::Function<kj::Own<WorkerBody>(size_t index, Host& host)> make) override;
  void StopWorkers() override;
  size_t worker_count() const override { return workers_.size(); }
  Host& worker(size_t index) override { return *workers_.at(index); }
  kj::Own<ThreadHandle> StartThread(ThreadOptions options,
                                    kj::Function<void(BlockingThread&)> body) override;
  DataDirectory* data_directory() override { return directory_.get(); }
  RecordStore* record_store() override { return records_.get(); }
  LogFiles* log_files() override { return log_files_.get(); }
  ProcessIdentity process() const override;
  uint64_t memory_in_use() const override;
  kj::Promise<std::optional<uint64_t>> ReadMemoryLimit() override;
  std::optional<kj::Promise<void>> WatchExit(const ProcessIdentity& process) override;
  kj::Promise<void> Offload(kj::Function<void()> work) override;

  void PrepareCrashNote(const CrashNote& note, const std::vector<std::string>& addresses) override {
    crash_note_ = note;
    crash_addresses_ = addresses;
  }
  std::optional<CrashNote> last_crash() const override { return disk_.crash_note; }
  void ForgetLastCrash() override { disk_.crash_note.reset(); }

  // Does what the crash handler of a real process does.
  void LeaveCrashNote(const CrashFacts& facts);
  SimProcess& sim_process() { return process_; }
  // Stops the workers, and resolves the WatchExit() promises that wait for the end of this process.
  // Called after the process was killed and the test has destroyed its own objects on this machine.
  void Dispose();

 private:
  kj::Own<SimHost> MakeHost(const std::string& role);

  SimProcess& process_;
  SimFabric& fabric_;
  SimExits& exits_;
  LogSink& log_;
  SimDisk& disk_;
  std::optional<CrashNote> crash_note_;
  std::vector<std::string> crash_addresses_;
  kj::Own<SimHost> control_own_;
  SimHost& control_;
  kj::Own<DataDirectory> directory_;
  kj::Own<RecordStore> records_;
  std::unique_ptr<LogFiles> log_files_;
  kj::Maybe<kj::Function<kj::Own<WorkerBody>(size_t, Host&)>> make_;
  std::vector<kj::Own<SimHost>> workers_;
  std::vector<kj::Own<SimHost>> former_workers_;
  std::vector<kj::Own<SimHost>> threads_;  // The Hosts of all threads that were ever started.
  std::vector<kj::Own<WorkerBody>> bodies_;
};

}  // namespace troupe::internal
