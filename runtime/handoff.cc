#include "troupe/runtime/handoff.h"

#include "troupe/runtime/fail.h"
#include "troupe/runtime/thread_owner.h"

namespace troupe {
namespace {

void RunCallback(kj::Function<void()>& callback) {
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { callback(); }))
    KJ_LOG(ERROR, "the callback of a call has thrown", *e);
}

Completion& Needed(Completion* completion) {
  if (completion != nullptr) return *completion;
  Throw(
      KJ_EXCEPTION(FAILED,
                   "this task belongs to an event loop: use co_await or client.Wait(task), or make "
                   "the call by a Client that has its own thread"));
}

}  // namespace

Completion& Completion::Past() {
  static Completion* const past = [] {
    auto* made = new Completion;  // Is never destroyed, because threads may outlive main().
    made->set_ = true;
    return made;
  }();
  return *past;
}

void Completion::Set() {
  std::unique_lock lock(mutex_);
  set_ = true;
  auto callback = std::exchange(callback_, nullptr);
  if (callback == nullptr) owner_ = ThreadOwner::Current();
  lock.unlock();
  changed_.notify_all();
  KJ_IF_MAYBE (waiting, callback) RunCallback(*waiting);
}

void Completion::RequireOwnProcess() const {
  Require(!process_.is_inherited() || this == &Past(),
          "this call was made before fork(), so only the parent process gets its answer");
}

void Completion::Wait() {
  RequireOwnProcess();
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return set_; });
}

void Completion::Then(kj::Function<void()> callback) {
  RequireOwnProcess();
  std::unique_lock lock(mutex_);
  if (!set_) return (void)(callback_ = kj::mv(callback));
  lock.unlock();
  const ThreadOwner::Scope scope(owner_);
  RunCallback(callback);
}

// The mutex keeps the loop alive while another thread wakes it. KJ's own lock does that, too, but a
// program's ThreadSanitizer cannot see that lock, and would report a race.
kj::Promise<void> Completion::WhenSet() {
  struct Waker {
    std::mutex mutex;
    kj::Own<kj::PromiseFulfiller<void>> fulfiller;
  };
  const auto waker = std::make_shared<Waker>();
  auto set = kj::newPromiseAndCrossThreadFulfiller<void>();
  waker->fulfiller = kj::mv(set.fulfiller);
  Then([waker] {
    const std::lock_guard lock(waker->mutex);
    if (waker->fulfiller.get() != nullptr) waker->fulfiller->fulfill();
  });
  return set.promise.attach(kj::defer([waker] {
    const std::lock_guard lock(waker->mutex);
    waker->fulfiller = nullptr;
  }));
}

kj::Exception internal::HandoffDropped() {
  return KJ_EXCEPTION(DISCONNECTED, "the client has ended");
}

void internal::WaitFor(Completion* completion) {
  Completion& needed = Needed(completion);
  RequireMayBlock("Wait()");
  needed.Wait();
}
void internal::CallAfter(Completion* completion, kj::Function<void()> callback) {
  Needed(completion).Then(kj::mv(callback));
}

}  // namespace troupe
