#include "troupe/actors/call_origin.h"

#include <algorithm>
#include <iterator>
#include <mutex>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/handoff.h"
#include "troupe/runtime/recycled_promise.h"

namespace troupe {
namespace {

// Stands in for an origin on a thread that must not use it.
class StrayOrigin final : public CallOrigin {
 public:
  StrayOrigin() { ServeAnyThread(); }

  kj::Own<CallOrigin> ShareAcrossThreads() override { return {this, kj::NullDisposer::instance}; }
  // Throws, because nobody would see the rejected promise of a one-way call.
  kj::Promise<Payload> Call(const ActorId&, uint64_t, uint16_t, Payload,
                            const SendOptions&) override {
    Throw(
        Failed("a ref was called or copied on another thread than its own, such as in the work of "
               "Offload(): make the call in the method, or use a Client that has its own thread"));
  }
};

// The origins of refs that were destroyed on other threads, as the captures of Offload() are.
class Returned {
 public:
  static Returned& Get() {
    static Returned* const returned = new Returned;  // Threads may outlive main().
    return *returned;
  }

  void Add(kj::Own<CallOrigin> origin) {
    const std::lock_guard lock(mutex_);
    origins_.push_back(kj::mv(origin));
  }

  // Returns those of this thread. It never waits, because after fork() the lock may be held for
  // ever.
  std::vector<kj::Own<CallOrigin>> TakeOwn() {
    std::vector<kj::Own<CallOrigin>> own;
    const std::unique_lock lock(mutex_, std::try_to_lock);
    if (!lock) return own;
    const auto first = std::partition(origins_.begin(), origins_.end(),
                                      [](auto& origin) { return !origin->is_at_home(); });
    std::move(first, origins_.end(), std::back_inserter(own));
    origins_.erase(first, origins_.end());
    return own;
  }

 private:
  std::mutex mutex_;
  std::vector<kj::Own<CallOrigin>> origins_;
};

}  // namespace

StartedCall StartedCall::Refused(kj::Promise<Payload> rejected) {
  return {.later = kj::mv(rejected), .completion = &Completion::Past()};
}

kj::Promise<Payload> RejectedCall(kj::Exception&& why) {
  const TaskGroup group = TaskGroup::Current();
  if (!group) return kj::mv(why);
  Fulfiller<Payload> call;
  auto rejected = call.MakePromise();
  TaskGroup::Note unawaited = group.Add(why);
  call.Reject(kj::mv(why), std::move(unawaited));
  return rejected;
}

// The work of a pool may run more than once anyway.
bool ChangesFromBody(const ActorId& target, const SendOptions& options) {
  return TaskGroup::CurrentMayRunAgain() && !options.is_read && !IsPoolKey(target.key);
}

kj::Exception OrdinaryCallInBody() {
  return NotInBody("use an ordinary ref for a method without $Troupe.readOnly");
}

kj::Exception NotInBody(std::string_view what) {
  return Failed(
      absl::StrCat("the body of a transaction cannot ", std::string(what),
                   ", because it may be undone and run again: call actors by tx.Get(), and "
                   "do all else after the transaction"));
}

kj::Promise<Payload> CallOrigin::Refuse(kj::Exception&& why) { return RejectedCall(kj::mv(why)); }

kj::Own<CallOrigin> CallOrigin::ShareAcrossThreads() {
  static StrayOrigin* const stray = new StrayOrigin;
  return stray->ShareAcrossThreads();
}

void CallOrigin::Release(kj::Own<CallOrigin>& origin) noexcept {
  constexpr uint32_t kReleasesBetweenLooks = 4096;  // So the lock costs a call nothing.
  static constinit thread_local uint32_t releases = 0;
  if (origin.get() == nullptr) return;
  if (!origin->is_at_home() && origin->home_ != 0) return Returned::Get().Add(kj::mv(origin));
  origin = nullptr;
  if (++releases % kReleasesBetweenLooks == 0) Returned::Get().TakeOwn();
}

}  // namespace troupe
