#include "troupe/actors/embedded_node.h"

#include <atomic>
#include <thread>

#include "troupe/actors/program/node_owner.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/guest_thread.h"
#include "troupe/runtime/handoff.h"
#include "troupe/runtime/thread_owner.h"

namespace troupe {
namespace {

// A process has only one handler for each signal.
std::atomic<bool> a_node_handles_crashes = false;

}  // namespace

// The state that the node's thread shares with the program's threads.
class EmbeddedNode::Guest final : public NodeOwner {
 public:
  enum class Stage : uint8_t { kStarting, kListening, kReady, kEnded };
  struct Progress {
    Stage stage = Stage::kStarting;
    std::string failure;  // Empty unless the node has had to end.
    bool stopping = false;
    bool blocked = false;

    std::optional<Error> error() const {
      if (failure.empty()) return std::nullopt;
      return Error(Failed(failure));
    }
  };

  explicit Guest(EmbeddedNodeOptions options) : options_(std::move(options)) {
    Require(!options_.handles_crashes || !a_node_handles_crashes.exchange(true),
            "another node of this process has handles_crashes: set it for only one");
  }
  ~Guest() { ReleaseCrashes(); }

  Progress Await(Stage stage, absl::Duration limit = absl::InfiniteDuration()) {
    constexpr absl::Duration kAges = absl::Hours(1'000'000);  // More would overflow the clock.
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, absl::ToChronoNanoseconds(std::min(limit, kAges)),
                      [&] { return progress_.stage >= stage; });
    return progress_;
  }

  bool WouldWaitForItself() {
    return UserCode::Current() || (IsOwnThread() && Await(Stage::kStarting).stage != Stage::kEnded);
  }

  std::optional<Error> Stop(absl::Duration limit) {
    Leave();
    Await(Stage::kEnded, limit);
    end_.Set();
    const Progress end = Await(Stage::kEnded);
    const bool may_join = !end.blocked && !IsOwnThread();
    if (std::thread own = TakeThread(); own.joinable()) may_join ? own.join() : own.detach();
    return end.error();
  }

  void Leave() {
    Change(&Progress::stopping, true);
    leave_.Set();
  }

  void OnEnd() {
    // The program may make its next node as soon as it knows that this one has ended.
    ReleaseCrashes();
    const Progress before = Change(&Progress::stage, Stage::kEnded);
    const bool ran = before.stage == Stage::kListening || before.stage == Stage::kReady;
    if (!ran || before.stopping || !options_.on_end) return;
    const ThreadOwner::Scope scope(owner_);
    try {
      options_.on_end(before.error());
    } catch (...) {
      internal::LogCaughtException();
    }
  }

  void SetThread(std::thread thread) {
    const std::lock_guard lock(mutex_);
    thread_ = std::move(thread);
  }
  std::thread TakeThread() {
    const std::lock_guard lock(mutex_);
    return std::move(thread_);
  }
  bool IsOwnThread() const { return std::this_thread::get_id() == thread_id; }

  void RequireOwnProcess() const {
    Require(!process.is_inherited(),
            "this node was made before fork(), and runs only in the parent process");
  }

  const internal::ProcessMark process;
  std::atomic<std::thread::id> thread_id;
  std::string address;  // Set before Stage::kListening.

 private:
  void ReleaseCrashes() {
    if (std::exchange(holds_crashes_, false)) a_node_handles_crashes = false;
  }

  // Returns the progress before the change.
  template <typename T>
  Progress Change(T Progress::*member, T value) {
    const std::lock_guard lock(mutex_);
    Progress before = progress_;
    progress_.*member = std::move(value);
    changed_.notify_all();
    return before;
  }

  bool handles_crashes() const override { return options_.handles_crashes; }
  kj::Promise<std::string> AskedToLeave(UvMachine&) override {
    return leave_.WhenSet().then([] { return std::string("Stop()"); });
  }
  kj::Promise<void> AskedToEndAtOnce() override { return end_.WhenSet(); }
  void OnRefused(const std::string& complaint) override { OnFailure(complaint); }
  void OnListening(const std::string& at) override {
    address = at;
    // Without the provided objects, which must end with the node.
    if (const auto owner = ThreadOwner::Current())
      owner_ = std::make_shared<ThreadOwner>(ThreadOwner{owner->name, owner->sink});
    Change(&Progress::stage, Stage::kListening);
  }
  void OnReady() override { Change(&Progress::stage, Stage::kReady); }
  void OnFailure(const std::string& why) override { Change(&Progress::failure, why); }
  void OnBlockedEnd(int) override {
    Change(&Progress::blocked, true);
    OnEnd();
  }

  const EmbeddedNodeOptions options_;
  bool holds_crashes_ = options_.handles_crashes;
  ThreadOwner::Shared owner_;  // For the log of `on_end`. Set before Stage::kListening.
  Completion leave_, end_;
  std::mutex mutex_;
  std::condition_variable changed_;
  Progress progress_;
  std::thread thread_;
};

EmbeddedNode::EmbeddedNode(Main main, EmbeddedNodeOptions options)
    : guest_(std::make_shared<Guest>(std::move(options))) {
  guest_->SetThread(
      StartGuestThread("troupe-control", [guest = guest_, main = std::move(main)]() mutable {
        guest->thread_id = std::this_thread::get_id();
        main.RunFor(*guest);
        guest->OnEnd();
        guest->thread_id = std::thread::id();  // A later thread may get the same id.
      }));
  const std::string failure = guest_->Await(Guest::Stage::kListening).failure;
  if (!address().empty()) return;
  guest_->TakeThread().join();
  Throw(Failed(!failure.empty() ? failure
                                : "these settings start no node: for --help and the like, call "
                                  "Main::ReadSettings() first"));
}

EmbeddedNode::~EmbeddedNode() {
  // A child of fork() has no thread to stop, so it must never destroy the Guest.
  if (guest_->process.is_inherited()) {
    new std::shared_ptr<Guest>(guest_);
  } else if (guest_->WouldWaitForItself()) {
    guest_->Leave();
    if (std::thread own = guest_->TakeThread(); own.joinable()) own.detach();
  } else {
    guest_->Stop(absl::Minutes(1));
  }
}

const std::string& EmbeddedNode::address() const { return guest_->address; }

void EmbeddedNode::WaitUntilReady(absl::Duration limit) {
  guest_->RequireOwnProcess();
  const Guest::Progress now = guest_->Await(Guest::Stage::kReady, limit);
  if (!now.failure.empty()) Throw(Failed(now.failure));
  if (now.stage == Guest::Stage::kReady) return;
  Throw(now.stage == Guest::Stage::kEnded
            ? Disconnected("the node has left")
            : Overloaded("the node has not joined its cluster yet: its log says why"));
}

void EmbeddedNode::Stop(absl::Duration limit) {
  guest_->RequireOwnProcess();
  Require(!guest_->WouldWaitForItself(),
          "Stop() was called by the node's own code, for which it would wait: call it on a thread "
          "of the program");
  if (const auto error = guest_->Stop(limit)) Throw(*error);
}

}  // namespace troupe
