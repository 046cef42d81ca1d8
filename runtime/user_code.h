// UserCode: says whose code a thread runs, so that a crash or a blocked thread can be blamed on one
// actor and one call (docs/protocol.md P8).
//
//   const UserCode::Scope scope(actor.For({.place = "Stock.share", .call = id}));
//   method();
//
// A Task that begins within a Scope runs in the same scope after each wait, and while it is
// destroyed.
//
// Threads: a UserCode and its copies belong to one thread. Clone() makes one for another thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "kj/function.h"
#include "kj/memory.h"
#include "troupe/runtime/recent_runs.h"

namespace troupe {

class Host;

// Who waits for a piece of user code, and so can give it up if it turns out to be fatal.
enum class Caller : uint8_t {
  kNone,       // Nobody: a timer, a reminder, a one-way call, a constructor.
  kKnown,      // A caller that retries the call under the same id.
  kAnonymous,  // A caller whose retried call may have another id, as reads have.
};

class UserCode {
 public:
  // The actor to which the code belongs.
  struct Owner {
    Host* host = nullptr;
    uint64_t type = 0;
    const char* type_name = "";  // Lives as long as the node.
    std::string key;
    absl::Duration block_limit = absl::InfiniteDuration();  // See ActorTypeOptions.
    uint64_t hash = 0;  // Of the type and the key. The same on all nodes.
  };
  // Why the code runs.
  struct Occasion {
    const char* place = "";  // Such as "Stock.share" or "OnReminder". Lives as long as the node.
    uint64_t call = 0;       // A hash of the call's id, or 0 if no call runs.
    Caller caller = Caller::kNone;
  };
  class Scope;
  class Slot;

  UserCode() = default;  // Stands for troupe's own code.
  // If `runs` is not null, each Scope of this code is noted there. The scopes of a Clone() are not
  // noted.
  explicit UserCode(Owner owner, RecentRuns* runs = nullptr)
      : shared_(new Shared{std::move(owner), runs, 1}) {}
  UserCode(const UserCode& other) : UserCode(other.shared_, other.occasion_) {}
  UserCode(UserCode&& other) noexcept
      : shared_(std::exchange(other.shared_, nullptr)), occasion_(other.occasion_) {}
  UserCode& operator=(UserCode other) noexcept {
    std::swap(shared_, other.shared_);
    occasion_ = other.occasion_;
    return *this;
  }
  ~UserCode() {
    if (shared_ != nullptr && --shared_->references == 0) Delete(shared_);
  }

  // Returns the code that this thread runs now. Allocates nothing, so signal handlers may call it.
  static UserCode Current();

  explicit operator bool() const { return shared_ != nullptr; }
  const Owner& owner() const { return shared_->owner; }
  const Occasion& occasion() const { return occasion_; }
  // Returns true if both are the same call of the same actor, or the same work without a call.
  bool IsSameRun(const UserCode& other) const {
    return owner().type == other.owner().type && owner().key == other.owner().key &&
           occasion_.place == other.occasion_.place && occasion_.call == other.occasion_.call;
  }
  // Returns a hash that identifies this run, also when it is retried on another node. An actor's
  // runs without a call share one fingerprint, and those with anonymous callers share another.
  uint32_t fingerprint() const { return Fingerprint(owner().hash, occasion_); }
  static uint32_t Fingerprint(uint64_t owner_hash, const Occasion& occasion) {
    const uint64_t call = occasion.caller == Caller::kAnonymous ? 1 : occasion.call;
    return static_cast<uint32_t>((owner_hash ^ call) * 0x9E3779B97F4A7C15 >> 32);
  }
  // Returns the code of the same actor on another occasion.
  UserCode For(const Occasion& occasion) const { return UserCode(shared_, occasion); }
  UserCode Clone() const { return *this ? UserCode(owner()).For(occasion_) : UserCode(); }

  // Returns `work`, changed so that it runs as this code on any thread.
  kj::Function<void()> Carry(kj::Function<void()> work) const;
  // Runs `destructors` as this code, which must not be empty. Logs what they throw, because nobody
  // is left to take the error.
  void Destroy(kj::FunctionParam<void()> destructors) const;
  // Returns `object`, changed so that its destructor runs in Destroy().
  template <typename T>
  kj::Own<T> Destroys(kj::Own<T> object) const;

 private:
  struct Shared {
    const Owner owner;
    RecentRuns* const runs;
    size_t references;
  };

  UserCode(Shared* shared, const Occasion& occasion) : shared_(shared), occasion_(occasion) {
    if (shared_ != nullptr) ++shared_->references;
  }
  static void Delete(Shared* shared);

  Shared* shared_ = nullptr;
  Occasion occasion_;
};

// The place where one thread notes whose code it runs.
class UserCode::Slot {
 public:
  static Slot& OfThisThread() {
    static constinit thread_local Slot slot;
    return slot;
  }

  // Returns a clone of the code that the slot's thread runs. Any thread may call this while the
  // slot's thread lives. If that thread is just entering or leaving a scope, the result may mix the
  // old code and the new.
  UserCode Peek() const;
  // How many scopes are open within each other. Only the slot's own thread may call this.
  size_t depth() const { return depth_; }

 private:
  friend class UserCode;

  Occasion occasion() const {
    constexpr auto kOrder = std::memory_order_relaxed;
    return {place_.load(kOrder), call_.load(kOrder), caller_.load(kOrder)};
  }
  void Set(Shared* shared, const Occasion& occasion) {
    place_.store(occasion.place, std::memory_order_relaxed);
    call_.store(occasion.call, std::memory_order_relaxed);
    caller_.store(occasion.caller, std::memory_order_relaxed);
    shared_.store(shared, std::memory_order_release);
    // Keeps the compiler from moving a fault of the user's code out of its scope.
    std::atomic_signal_fence(std::memory_order_seq_cst);
  }

  std::atomic<Shared*> shared_ = nullptr;
  std::atomic<const char*> place_ = "";
  std::atomic<uint64_t> call_ = 0;
  std::atomic<Caller> caller_ = Caller::kNone;
  size_t depth_ = 0;
};

// Notes that this thread runs `code`, until the scope ends. Does nothing if `code` is empty.
class UserCode::Scope {
 public:
  explicit Scope(UserCode code) : code_(std::move(code)) {
    if (!code_) return;
    if (RecentRuns* runs = code_.shared_->runs) runs->Add(code_.fingerprint(), code_);
    Slot& slot = Slot::OfThisThread();
    outer_ = slot.shared_.load(std::memory_order_relaxed);
    outer_occasion_ = slot.occasion();
    ++slot.depth_;
    slot.Set(code_.shared_, code_.occasion_);
  }
  ~Scope() {
    if (!code_) return;
    Slot& slot = Slot::OfThisThread();
    --slot.depth_;
    slot.Set(outer_, outer_occasion_);
  }
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;

 private:
  const UserCode code_;
  Shared* outer_ = nullptr;
  Occasion outer_occasion_;
};

inline UserCode UserCode::Current() {
  const Slot& slot = Slot::OfThisThread();
  return UserCode(slot.shared_.load(std::memory_order_relaxed), slot.occasion());
}

template <typename T>
kj::Own<T> UserCode::Destroys(kj::Own<T> object) const {
  kj::Own<T> borrowed(object.get(), kj::NullDisposer::instance);
  return borrowed.attach(kj::defer([code = *this, object = kj::mv(object)]() mutable {
    code.Destroy([&object] { object = nullptr; });
  }));
}

}  // namespace troupe
