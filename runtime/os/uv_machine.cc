#include "troupe/runtime/uv_machine.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <uv.h>

#include <algorithm>
#include <iterator>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "kj/debug.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/os/crash_handler.h"
#include "troupe/runtime/os/file_data_directory.h"
#include "troupe/runtime/os/kill_record.h"
#include "troupe/runtime/os/memory_guard.h"
#include "troupe/runtime/os/posix.h"
#include "troupe/runtime/os/process_limits.h"
#include "troupe/runtime/os/process_watch.h"
#include "troupe/runtime/os/uv_host.h"
#include "troupe/runtime/os/uv_threads.h"
#include "troupe/runtime/this_thread.h"
#include "troupe/runtime/thread_name.h"
#include "troupe/runtime/thread_owner.h"

namespace troupe {
namespace {

// Catches `signals` until the first of them arrives or the promise is dropped. After that, they
// have their default action again.
class SignalOp {
 public:
  SignalOp(kj::PromiseFulfiller<int>& result, uv_loop_t* loop, std::initializer_list<int> signals)
      : result_(result) {
    for (int signal : signals) {
      auto* handle = new uv_signal_t;
      uv_signal_init(loop, handle);
      handle->data = this;
      handles_.push_back(handle);
      int error = uv_signal_start(handle, &OnSignal, signal);
      if (error != 0) {
        result_.reject(KJ_EXCEPTION(FAILED, "signal cannot be caught", signal, uv_strerror(error)));
      }
      UnblockSignal(signal);
    }
  }
  ~SignalOp() { Close(); }

 private:
  static void OnSignal(uv_signal_t* handle, int signal) {
    auto* self = static_cast<SignalOp*>(handle->data);
    self->Close();
    self->result_.fulfill(kj::mv(signal));
  }

  void Close() {
    for (uv_signal_t* handle : handles_) {
      uv_close(reinterpret_cast<uv_handle_t*>(handle),
               [](uv_handle_t* h) { delete reinterpret_cast<uv_signal_t*>(h); });
    }
    handles_.clear();
  }

  kj::PromiseFulfiller<int>& result_;
  std::vector<uv_signal_t*> handles_;
};

// If one of the descriptors 0 to 2 is closed, the next socket or file gets its number. The log
// would then write into that, and libuv would abort when it closes it.
void FillStandardDescriptors() {
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd) {
    if (::fcntl(fd, F_GETFD) >= 0) continue;
    if (const int opened = ::open("/dev/null", O_RDWR); opened > STDERR_FILENO) ::close(opened);
  }
}

}  // namespace

// State that the workers share while they start. Made and destroyed on the control loop's thread.
struct UvMachine::Starting {
  std::mutex mutex;  // Locked during a call of `make`, so that only one worker at a time calls it.
  kj::Function<kj::Own<WorkerBody>(size_t, Host&)> make;
  size_t outstanding;
  kj::Own<kj::PromiseFulfiller<void>> result;
  kj::Maybe<kj::Exception> failure;
  // Number of this call of StartWorkers(). Reports from workers that an earlier call has started
  // are ignored.
  uint64_t number;
};

struct UvMachine::Worker {
  Worker(LogSink& sink, const std::string& node, WorkPool& pool, Security& security)
      : host(sink, node, pool, security) {}
  UvHost host;
  kj::Own<kj::PromiseFulfiller<void>> stop;  // Ends the worker. Used only on its thread.
  std::thread thread;
};

absl::StatusOr<kj::Own<UvMachine>> UvMachine::Create(UvMachineOptions options) {
  FillStandardDescriptors();
  auto machine = kj::heap<UvMachine>(kj::Badge<UvMachine>(), std::move(options));
  if (const auto& disk = machine->options_.disk) {
    auto opened = FileDataDirectory::Open(disk->path, machine->control_->port());
    if (!opened.ok()) return opened.status();
    machine->data_directory_ = std::move(*opened);
    if (disk->open_records) machine->record_store_ = disk->open_records();
    if (disk->open_log) machine->log_files_ = disk->open_log();
    machine->disk_path_ = disk->path;
  }
  if (machine->options_.reports_crashes) {
    const std::string& disk = machine->disk_path_;
    machine->last_crash_ =
        InstallCrashHandler(machine->options_.node, disk.empty() ? "" : disk + "/crash-note");
    if (!disk.empty()) {
      using LastEnd = KillRecord::LastEnd;
      machine->kills_ = std::make_unique<KillRecord>(
          disk + "/kills", machine->last_crash_ ? LastEnd::kCrash : LastEnd::kUnknown, absl::Now());
    }
    machine->memory_guard_ = std::make_unique<MemoryGuard>(machine->statm_->get(), MemoryLimit());
  }
  return machine;
}

UvMachine::UvMachine(kj::Badge<UvMachine>, UvMachineOptions options)
    : options_(std::move(options)),
      statm_(std::make_shared<OwnFd>(::open("/proc/self/statm", O_RDONLY | O_CLOEXEC))),
      started_(absl::Now()),
      security_(std::make_shared<Security>()),
      threads_(std::make_unique<UvThreads>(*options_.log, options_.node, security_)),
      control_(std::make_unique<UvHost>(*options_.log, options_.node, pool_, *security_)) {
  if (options_.certificates) security_->certificates.Set(*options_.certificates);
  control_->Enter();
}

UvMachine::~UvMachine() noexcept(false) {
  StopWorkers();
  threads_->Close();
  starting_ = nullptr;
  // The log and the record store must finish their writes while the data directory is still locked.
  if (log_files_ != nullptr) log_files_->Close();
  if (record_store_ != nullptr) record_store_->Close();
  kills_ = nullptr;
  data_directory_ = nullptr;
  control_->Leave();
}

kj::WaitScope& UvMachine::wait_scope() { return control_->wait_scope(); }

MachineFigures UvMachine::figures() const {
  MachineFigures out = ReadProcessFigures();
  struct statvfs disk = {};
  if (!disk_path_.empty() && ::statvfs(disk_path_.c_str(), &disk) == 0) {
    out.disk_free = uint64_t{disk.f_bavail} * disk.f_frsize;
    out.disk_size = uint64_t{disk.f_blocks} * disk.f_frsize;
    out.disk_room =
        std::min(out.disk_free, record_store_ ? record_store_->room_bytes() : out.disk_free);
  }
  if (kills_ != nullptr) out.recent_kills = kills_->CountRecent(absl::Now());
  out.started = started_;
  out.certificates_end = security_->certificates.FirstEnd();
  return out;
}

void UvMachine::PrepareCrashNote(const CrashNote& note, const std::vector<std::string>& addresses) {
  if (options_.reports_crashes) SetCrashNote(note, addresses);
}

void UvMachine::ForgetLastCrash() {
  if (std::exchange(last_crash_, std::nullopt)) EraseCrashNoteFile();
}

uint64_t UvMachine::memory_in_use() const { return PrivateMemory(statm_->get()); }

kj::Promise<std::optional<uint64_t>> UvMachine::ReadMemoryLimit() {
  auto limit = std::make_shared<std::optional<uint64_t>>();
  auto read = Offload([limit] {
    // Without a free descriptor, the files with the limits cannot be read, which would look as if
    // there were no limit.
    if (!OwnFd(::open("/", O_RDONLY | O_CLOEXEC))) return;
    *limit = MemoryLimit();
  });
  return read.then([this, limit] {
    if (*limit && memory_guard_) memory_guard_->SetLimit(**limit);
    return *limit;
  });
}

kj::Promise<uint64_t> UvMachine::TidyMemory() {
  auto reusable = std::make_shared<uint64_t>();
  return Offload([reusable, statm = statm_] { *reusable = TrimHeap(statm->get()); })
      .then([reusable] { return *reusable; });
}

Host& UvMachine::control() { return *control_; }

Host& UvMachine::worker(size_t index) { return workers_.at(index)->host; }

kj::Promise<void> UvMachine::StartWorkers(
    size_t count, kj::Function<kj::Own<WorkerBody>(size_t index, Host& host)> make) {
  const bool stopped = std::none_of(workers_.begin(), workers_.end(),
                                    [](auto& worker) { return worker->thread.joinable(); });
  KJ_REQUIRE(stopped, "StartWorkers() was called while workers are running: stop them first");
  std::move(workers_.begin(), workers_.end(), std::back_inserter(former_workers_));
  workers_.clear();
  auto paf = kj::newPromiseAndFulfiller<void>();
  starting_ = std::unique_ptr<Starting>(
      new Starting{{}, kj::mv(make), count, kj::mv(paf.fulfiller), nullptr, ++starts_});
  if (count == 0) starting_->result->fulfill();
  // Creates all Hosts before the first WorkerBody, because a WorkerBody may post to the Hosts of
  // the others.
  for (size_t i = 0; i < count; ++i) {
    workers_.push_back(std::make_unique<Worker>(*options_.log, options_.node, pool_, *security_));
  }
  for (size_t i = 0; i < count; ++i) {
    workers_[i]->thread = std::thread(ThreadOwner::Inherit([this, i] { RunWorker(i); }));
  }
  return kj::mv(paf.promise);
}

void UvMachine::RunWorker(size_t index) {
  SetThreadName(absl::StrCat("worker-", index));
  const ThrowsErrors throws_errors;
  Worker& self = *workers_[index];
  internal::ForbidBlocking();
  const auto report = [this, start = starting_->number](kj::Maybe<kj::Exception> failure) {
    control_->PostControl(
        [this, start, failure = kj::mv(failure)] { WorkerStarted(start, failure); });
  };
  if (auto failure = kj::runCatchingExceptions([&] { self.host.Enter(); }); failure != nullptr) {
    report(kj::mv(failure));
  } else {
    auto stop = kj::newPromiseAndFulfiller<void>();
    self.stop = kj::mv(stop.fulfiller);
    kj::Own<WorkerBody> body;
    report(kj::runCatchingExceptions([&]() {
      std::lock_guard lock(starting_->mutex);
      body = starting_->make(index, self.host);
    }));
    stop.promise.wait(self.host.wait_scope());
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&]() { body = nullptr; })) {
      self.host.log().Error("worker body failed while it was destroyed",
                            {{"worker", index}, {"error", e->getDescription().cStr()}});
    }
    self.stop = nullptr;
  }
  self.host.Leave();
}

void UvMachine::WorkerStarted(uint64_t start, const kj::Maybe<kj::Exception>& failure) {
  if (start != starting_->number) return;
  if (starting_->failure == nullptr) {
    KJ_IF_MAYBE (e, failure) {
      starting_->failure = kj::cp(*e);
    }
  }
  if (--starting_->outstanding > 0) return;
  KJ_IF_MAYBE (e, starting_->failure) {
    starting_->result->reject(kj::cp(*e));
  } else {
    starting_->result->fulfill();
  }
}

void UvMachine::StopWorkers() {
  for (auto& worker : workers_) {
    worker->host.PostControl([&self = *worker]() { self.stop->fulfill(); });
  }
  for (auto& worker : workers_) {
    if (worker->thread.joinable()) worker->thread.join();
  }
}

kj::Own<ThreadHandle> UvMachine::StartThread(ThreadOptions options, ThreadBody body) {
  return threads_->Start(std::move(options), kj::mv(body));
}

ProcessIdentity UvMachine::process() const { return OwnProcess(); }

std::optional<kj::Promise<void>> UvMachine::WatchExit(const ProcessIdentity& process) {
  return WatchProcessExit(control_->port(), process);
}

kj::Promise<void> UvMachine::Offload(kj::Function<void()> work) {
  return UvEventPort::Current().Offload(kj::mv(work));
}

void UvMachine::RenewCertificates(const Certificates& certificates) {
  security_->certificates.Set(certificates);
}

kj::Promise<int> UvMachine::OnSignal(std::initializer_list<int> signals) {
  return kj::newAdaptedPromise<int, SignalOp>(control_->port().loop(), signals);
}

}  // namespace troupe
