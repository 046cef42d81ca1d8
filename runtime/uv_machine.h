// UvMachine: the production Machine, with threads that run libuv loops, real sockets, files and
// clocks.
//
// The control loop runs on the thread that creates the machine, while that thread waits on
// wait_scope(). For the use of threads see Machine. Destroy everything made on a Host before that
// Host's loop ends. A worker's loop ends when StopWorkers() returns, and the control loop ends with
// the machine.
#pragma once

#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kj/async.h"
#include "kj/memory.h"
#include "troupe/runtime/certificates.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/machine_disk.h"
#include "troupe/runtime/work_pool.h"

namespace troupe {

class KillRecord;
class MemoryGuard;
class OwnFd;
struct Security;
class UvHost;
class UvThreads;

struct UvMachineOptions {
  std::string node;  // The node's name in the log.
  // What the node keeps on disk. If not set, it keeps nothing.
  std::optional<MachineDisk> disk = std::nullopt;
  LogSink* log = &StandardErrorLog();
  // If set, all connections are encrypted (certificates.h).
  std::optional<Certificates> certificates = std::nullopt;
  // If true, installs handlers for fatal signals, which say whose code has crashed the process and
  // then call the handlers that were there before. At most one machine of a process may ask for it.
  bool reports_crashes = false;
};

class UvMachine final : public Machine {
 public:
  // Creates a machine, and opens its disk if it has one. Errors: FailedPrecondition if another
  // process uses the directory, Unavailable or PermissionDenied if it cannot be opened.
  static absl::StatusOr<kj::Own<UvMachine>> Create(UvMachineOptions options);
  UvMachine(kj::Badge<UvMachine>, UvMachineOptions options);  // Use Create().
  ~UvMachine() noexcept(false);

  kj::WaitScope& wait_scope();

  Host& control() override;
  kj::Promise<void> StartWorkers(
      size_t count, kj::Function<kj::Own<WorkerBody>(size_t index, Host& host)> make) override;
  void StopWorkers() override;
  size_t worker_count() const override { return workers_.size(); }
  Host& worker(size_t index) override;
  kj::Own<ThreadHandle> StartThread(ThreadOptions options,
                                    kj::Function<void(BlockingThread&)> body) override;
  DataDirectory* data_directory() override { return data_directory_.get(); }
  RecordStore* record_store() override { return record_store_.get(); }
  LogFiles* log_files() override { return log_files_.get(); }
  std::optional<std::string> files_path() const override { return disk_path_; }
  ProcessIdentity process() const override;
  MachineFigures figures() const override;
  void PrepareCrashNote(const CrashNote& note, const std::vector<std::string>& addresses) override;
  std::optional<CrashNote> last_crash() const override { return last_crash_; }
  void ForgetLastCrash() override;
  uint64_t memory_in_use() const override;
  kj::Promise<std::optional<uint64_t>> ReadMemoryLimit() override;
  kj::Promise<uint64_t> TidyMemory() override;
  std::optional<kj::Promise<void>> WatchExit(const ProcessIdentity& process) override;
  kj::Promise<void> Offload(kj::Function<void()> work) override;

  // Uses these certificates for new connections, and ends the connections of revoked peers. Call it
  // only if the options had certificates.
  void RenewCertificates(const Certificates& certificates);

  // Resolves with the first of `signals` that arrives. Afterwards the signals have their default
  // action again, so that a second Ctrl-C ends a process that hangs while it shuts down. Call it on
  // the control loop.
  kj::Promise<int> OnSignal(std::initializer_list<int> signals);

 private:
  struct Starting;
  struct Worker;
  void RunWorker(size_t index);
  void WorkerStarted(uint64_t start, const kj::Maybe<kj::Exception>& failure);

  const UvMachineOptions options_;
  const std::shared_ptr<const OwnFd> statm_;   // Stays open, because descriptors may run out.
  std::unique_ptr<MemoryGuard> memory_guard_;  // Null unless the machine reports crashes.
  std::unique_ptr<RecordStore> record_store_;  // Outlives pool_, whose threads use the store.
  std::unique_ptr<LogFiles> log_files_;        // Outlives pool_, too.
  std::string disk_path_;                      // Empty if the machine keeps nothing on disk.
  std::optional<CrashNote> last_crash_;
  std::unique_ptr<KillRecord> kills_;  // Null unless the machine has a disk and reports crashes.
  const absl::Time started_;
  WorkPool pool_;
  const std::shared_ptr<Security> security_;
  std::unique_ptr<UvThreads> threads_;
  std::unique_ptr<UvHost> control_;
  kj::Own<DataDirectory> data_directory_;
  std::unique_ptr<Starting> starting_;
  uint64_t starts_ = 0;
  std::vector<std::unique_ptr<Worker>> former_workers_;
  // Stopped workers stay here until the next start moves them to former_workers_. They are never
  // destroyed before the machine, because other threads may still post to them.
  std::vector<std::unique_ptr<Worker>> workers_;
};

}  // namespace troupe
