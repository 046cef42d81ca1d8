#include "troupe/sim/sim_machine.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "troupe/runtime/this_thread.h"
#include "troupe/sim/sim_fiber.h"
#include "troupe/sim/sim_log_files.h"

namespace troupe::internal {
namespace {

// How long posted work takes to reach another loop. Not zero, because virtual time would stand
// still if two loops posted to each other endlessly.
constexpr absl::Duration kPostDelay = absl::Microseconds(1);

// Work on the simulated thread pool. The work runs after a random delay. Dropping the promise
// cancels the work.
class SimOffload {
 public:
  SimOffload(kj::PromiseFulfiller<void>& fulfiller, SimLoop& loop, kj::Function<void()> work)
      : process_(loop.process()) {
    auto delay = absl::Microseconds(100 + static_cast<int64_t>(process_.random().Below(3000)));
    event_ = process_.schedule().After(delay, SimEvent::kOffload, loop,
                                       [this, &fulfiller, work = kj::mv(work)]() mutable {
                                         event_ = 0;
                                         pretends_other_thread = true;
                                         const bool done = fulfiller.rejectIfThrows(work);
                                         pretends_other_thread = false;
                                         if (done) fulfiller.fulfill();
                                       });
  }
  ~SimOffload() noexcept { process_.schedule().Cancel(event_); }

 private:
  SimProcess& process_;
  SimSchedule::Id event_ = 0;
};

}  // namespace

class SimExitWait {
 public:
  SimExitWait(kj::PromiseFulfiller<void>& fulfiller, SimProcess& watcher, SimExits::Run& run)
      : fulfiller_(fulfiller), watcher_(watcher), run_(run) {
    run_.watchers.push_back(this);
  }
  ~SimExitWait() noexcept {
    watcher_.schedule().Cancel(event_);
    std::erase(run_.watchers, this);
  }
  void Ended() {
    auto delay = absl::Microseconds(50 + static_cast<int64_t>(watcher_.random().Below(450)));
    event_ = watcher_.schedule().After(delay, SimEvent::kExit, &watcher_, [this]() {
      event_ = 0;
      fulfiller_.fulfill();
    });
  }

 private:
  kj::PromiseFulfiller<void>& fulfiller_;
  SimProcess& watcher_;
  SimExits::Run& run_;
  SimSchedule::Id event_ = 0;
};

bool SimHost::Post(kj::Function<void()> work) {
  if (stopped_ || process_.dead() || inbox_ >= kInboxBound) return false;
  ++inbox_;
  Enqueue(kj::mv(work), 1);
  return true;
}

bool SimHost::PostControl(kj::Function<void()> work) {
  if (stopped_ || process_.dead()) return false;
  Enqueue(kj::mv(work), 0);
  return true;
}

void SimHost::Enqueue(kj::Function<void()> work, size_t counts) {
  process_.schedule().After(kPostDelay, SimEvent::kPost, loop_,
                            [this, counts, work = kj::mv(work)]() mutable {
                              inbox_ -= counts;
                              if (!stopped_) work();
                            });
}

SimMachine::SimMachine(SimProcess& process, SimFabric& fabric, SimExits& exits, LogSink& log,
                       SimDisk& disk, kj::Own<DataDirectory> directory,
                       kj::Own<RecordStore> records)
    : process_(process),
      fabric_(fabric),
      exits_(exits),
      log_(log),
      disk_(disk),
      control_own_(MakeHost("control")),
      control_(*control_own_),
      directory_(kj::mv(directory)),
      records_(kj::mv(records)),
      log_files_(records_.get() == nullptr ? nullptr : disk.log().Open(process)) {
  exits_.runs[static_cast<int64_t>(process_.gate_id())].process = &process_;
}

SimMachine::~SimMachine() noexcept(false) {}

kj::Own<SimHost> SimMachine::MakeHost(const std::string& role) {
  return kj::heap<SimHost>(process_, fabric_, disk_, process_.random().Fork(role),
                           Log(log_, process_.computer().name));
}

kj::Promise<void> SimMachine::StartWorkers(
    size_t count, kj::Function<kj::Own<WorkerBody>(size_t index, Host& host)> make) {
  KJ_REQUIRE(workers_.empty(),
             "StartWorkers() was called while workers are running: call StopWorkers() first");
  make_ = kj::mv(make);
  bodies_.resize(count);
  auto started = kj::heapArrayBuilder<kj::Promise<void>>(count);
  for (size_t i = 0; i < count; ++i) {
    workers_.push_back(MakeHost(absl::StrCat("worker", i)));
    auto paf = kj::newPromiseAndFulfiller<void>();
    started.add(kj::mv(paf.promise));
    workers_[i]->PostControl([this, i, fulfiller = kj::mv(paf.fulfiller)]() mutable {
      bool made = fulfiller->rejectIfThrows([&]() {
        KJ_IF_MAYBE (make, make_) bodies_[i] = (*make)(i, *workers_[i]);
      });
      if (made) fulfiller->fulfill();
    });
  }
  return kj::joinPromises(started.finish());
}

void SimMachine::StopWorkers() {
  for (auto& host : workers_) host->Stop();
  for (auto& body : bodies_) body = nullptr;
  bodies_.clear();
  for (auto& host : workers_) former_workers_.push_back(kj::mv(host));
  workers_.clear();
}

kj::Own<ThreadHandle> SimMachine::StartThread(ThreadOptions options, ThreadBody body) {
  threads_.push_back(MakeHost(absl::StrCat(options.name, " ", threads_.size())));
  return StartFiber(*threads_.back(), kj::mv(body));
}

void SimMachine::LeaveCrashNote(const CrashFacts& facts) {
  if (const UserCode& code = facts.code; facts.blame == CrashBlame::kCertain) {
    control_.log().Error("an actor has crashed this node",
                         {{"cause", facts.cause},
                          {"actor", absl::StrCat(code.owner().type_name, "/", code.owner().key)},
                          {"in", code.occasion().place}});
  } else {
    control_.log().Error("this node has crashed", {{"cause", facts.cause}});
  }
  if (!crash_note_) return;
  crash_note_->Complete(facts, control_.clock().WallNow());
  if (directory_.get() != nullptr) disk_.crash_note = crash_note_;
  auto socket = control_.network().Bind(absl::StrCat(process_.computer().ip, ":0")).value();
  for (int copy = 0; copy < CrashNote::kCopies; ++copy) {
    for (const std::string& address : crash_addresses_) socket->Send(address, crash_note_->bytes());
  }
}

void SimMachine::Dispose() {
  StopWorkers();
  make_ = nullptr;
  auto run = exits_.runs.find(static_cast<int64_t>(process_.gate_id()));
  if (run == exits_.runs.end()) return;
  run->second.process = nullptr;
  for (auto* watcher : run->second.watchers) watcher->Ended();
}

ProcessIdentity SimMachine::process() const {
  uint64_t computer = exits_.same_hardware ? 1 : process_.computer().index + 1;
  return ProcessIdentity{static_cast<int64_t>(process_.gate_id()), process_.gate_id() * 100,
                         computer, computer};
}

uint64_t SimMachine::memory_in_use() const {
  const auto& in_use = process_.computer().memory_in_use;
  return in_use == nullptr ? 0 : in_use();
}

kj::Promise<std::optional<uint64_t>> SimMachine::ReadMemoryLimit() {
  return std::optional(process_.computer().memory_limit);
}

std::optional<kj::Promise<void>> SimMachine::WatchExit(const ProcessIdentity& process) {
  auto self = this->process();
  if (process.pid == 0 || process.boot_id_hash != self.boot_id_hash ||
      process.pid_namespace != self.pid_namespace) {
    return std::nullopt;
  }
  auto run = exits_.runs.find(process.pid);
  if (run == exits_.runs.end() || run->second.process == nullptr) return std::nullopt;
  return kj::newAdaptedPromise<void, SimExitWait>(process_, run->second);
}

kj::Promise<void> SimHost::Offload(kj::Function<void()> work) {
  if (process_.dead()) return kj::NEVER_DONE;
  return kj::newAdaptedPromise<void, SimOffload>(loop_, kj::mv(work));
}

kj::Promise<void> SimHost::OffloadRead(kj::Function<void()> work) {
  if (!disk_.Has(SimDiskFault::kReadsStall)) return Offload(kj::mv(work));
  return timer().afterDelay(50 * kj::MILLISECONDS).then([this, work = kj::mv(work)]() mutable {
    return OffloadRead(kj::mv(work));
  });
}

kj::Promise<void> SimMachine::Offload(kj::Function<void()> work) {
  if (process_.dead()) return kj::NEVER_DONE;
  return kj::newAdaptedPromise<void, SimOffload>(control_.loop(), kj::mv(work));
}

}  // namespace troupe::internal
