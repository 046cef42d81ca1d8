#include "troupe/actors/embedded_node.h"

#include "troupe/actors/program/node_owner.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/guest_thread.h"
#include "troupe/runtime/handoff.h"

namespace troupe {

// The state that the node's thread shares with the program's threads.
class EmbeddedNode::Guest final : public NodeOwner {
 public:
  enum class Stage : uint8_t { kStarting, kListening, kReady, kEnded };
  struct Progress {
    Stage stage = Stage::kStarting;
    absl::Status status;
    bool stopping = false;
    bool blocked = false;
  };

  explicit Guest(EmbeddedNodeOptions options) : options_(std::move(options)) {}

  Progress Await(Stage stage, absl::Duration limit = absl::InfiniteDuration()) {
    constexpr absl::Duration kAges = absl::Hours(1'000'000);  // More would overflow the clock.
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, absl::ToChronoNanoseconds(std::min(limit, kAges)),
                      [&] { return progress_.stage >= stage; });
    return progress_;
  }

  Progress Stop(absl::Duration limit) {
    Change(&Progress::stopping, true);
    leave_.Set();
    Await(Stage::kEnded, limit);
    end_.Set();
    return Await(Stage::kEnded);
  }

  void OnEnd() {
    const Progress before = Change(&Progress::stage, Stage::kEnded);
    const bool ran = before.stage == Stage::kListening || before.stage == Stage::kReady;
    if (ran && !before.stopping && options_.on_end) options_.on_end(before.status);
  }

  std::string address;  // Set before Stage::kListening.

 private:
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
    Change(&Progress::stage, Stage::kListening);
  }
  void OnReady() override { Change(&Progress::stage, Stage::kReady); }
  void OnFailure(const std::string& why) override {
    Change(&Progress::status, absl::AbortedError(why));
  }
  void OnBlockedEnd(int) override {
    Change(&Progress::blocked, true);
    OnEnd();
  }

  const EmbeddedNodeOptions options_;
  Completion leave_, end_;
  std::mutex mutex_;
  std::condition_variable changed_;
  Progress progress_;
};

EmbeddedNode::EmbeddedNode(Main main, EmbeddedNodeOptions options)
    : guest_(std::make_shared<Guest>(std::move(options))) {
  thread_ = StartGuestThread("troupe-control", [guest = guest_, main = std::move(main)]() mutable {
    main.RunFor(*guest);
    guest->OnEnd();
  });
  const absl::Status status = guest_->Await(Guest::Stage::kListening).status;
  if (!address().empty()) return;
  thread_.join();
  Throw(status.ok() ? Failed("these settings start no node") : ToException(status));
}

const std::string& EmbeddedNode::address() const { return guest_->address; }

absl::Status EmbeddedNode::WaitUntilReady(absl::Duration limit) {
  const Guest::Progress now = guest_->Await(Guest::Stage::kReady, limit);
  if (now.stage == Guest::Stage::kReady || !now.status.ok()) return now.status;
  if (now.stage == Guest::Stage::kEnded) return absl::CancelledError("the node has left");
  return absl::DeadlineExceededError("the node has not joined its cluster yet: its log says why");
}

absl::Status EmbeddedNode::Stop(absl::Duration limit) {
  const Guest::Progress end = guest_->Stop(limit);
  const bool within_on_end = thread_.get_id() == std::this_thread::get_id();
  if (thread_.joinable()) end.blocked || within_on_end ? thread_.detach() : thread_.join();
  return end.status;
}

}  // namespace troupe
