#include "troupe/sim/sim_fiber.h"

#include "troupe/runtime/host_inbox.h"

namespace troupe::internal {
namespace {

// As large as the stack of a real thread. Only the pages that a fiber touches use memory.
constexpr size_t kFiberStackBytes = 8 << 20;

class SimFiber final : public BlockingThread, public ThreadHandle {
 public:
  SimFiber(SimHost& host, ThreadBody body)
      : host_(host), inbox_(std::make_shared<HostInbox>(host)), body_(kj::mv(body)) {
    // Starts the fiber through a post, so that it does not start while the simulated process is
    // paused.
    host_.PostControl([this] {
      fiber_ = kj::startFiber(kFiberStackBytes, [this](kj::WaitScope& scope) {
                 Run(scope);
               }).eagerlyEvaluate(nullptr);
    });
  }
  ~SimFiber() noexcept(false) override {
    stopped_ = true;
    fiber_ = nullptr;  // Makes the wait of the fiber throw, and runs the fiber to its end.
    host_.Stop();
  }

  Host& host() override { return host_; }
  std::shared_ptr<ThreadInbox> inbox() override { return inbox_; }
  bool stopped() const override { return stopped_; }
  void Park() override {
    if (stopped_) throw ThreadStopped();
    auto parked = kj::newPromiseAndFulfiller<void>();
    unpark_ = parked.fulfiller.get();
    KJ_DEFER(unpark_ = nullptr);
    parked.promise.wait(*scope_);
  }
  void Unpark() override {
    if (auto* unpark = std::exchange(unpark_, nullptr)) unpark->fulfill();
  }

 private:
  void Run(kj::WaitScope& scope) {
    scope_ = &scope;
    RunThreadBody(*this, kj::mv(body_));
    host_.Stop();
    if (stopped_) throw ThreadStopped();  // KJ expects a cancelled fiber to end with this error.
  }

  SimHost& host_;
  const std::shared_ptr<ThreadInbox> inbox_;
  ThreadBody body_;
  kj::WaitScope* scope_ = nullptr;
  kj::PromiseFulfiller<void>* unpark_ = nullptr;  // Null unless the fiber is parked.
  bool stopped_ = false;
  kj::Promise<void> fiber_ = nullptr;
};

}  // namespace

kj::Own<ThreadHandle> StartFiber(SimHost& host, ThreadBody body) {
  return kj::heap<SimFiber>(host, kj::mv(body));
}

}  // namespace troupe::internal
