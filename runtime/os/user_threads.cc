#include "troupe/runtime/user_threads.h"

#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <map>
#include <mutex>

namespace troupe {

namespace {

constexpr size_t kSignalStackBytes = 256 << 10;  // Takes no memory until it is used.

class SignalStack {
 public:
  SignalStack() {
    stack_t present = {};
    ::sigaltstack(nullptr, &present);
    if (!(present.ss_flags & SS_DISABLE)) return;  // The program or a sanitizer has set one.
    memory_ = ::mmap(nullptr, kSignalStackBytes, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    const stack_t stack{.ss_sp = memory_, .ss_flags = 0, .ss_size = kSignalStackBytes};
    if (memory_ != MAP_FAILED) ::sigaltstack(&stack, nullptr);
  }
  ~SignalStack() {
    const stack_t none{.ss_sp = nullptr, .ss_flags = SS_DISABLE, .ss_size = 0};
    if (memory_ != MAP_FAILED && ::sigaltstack(&none, nullptr) == 0) {
      ::munmap(memory_, kSignalStackBytes);
    }
  }

 private:
  void* memory_ = MAP_FAILED;
};

// Is never destroyed, because threads may outlive main().
struct Roll {
  std::mutex mutex;
  std::map<int, const UserCode::Slot*> slots;  // By thread.
};
Roll& TheRoll() {
  static Roll* const roll = new Roll;
  return *roll;
}

class Enrolment {
 public:
  Enrolment() {
    const std::lock_guard lock(TheRoll().mutex);
    TheRoll().slots[thread_] = &UserCode::Slot::OfThisThread();
  }
  ~Enrolment() {
    if (thread_ != ::gettid()) return;  // After fork(), the mutex may be locked for ever.
    const std::lock_guard lock(TheRoll().mutex);
    TheRoll().slots.erase(thread_);
  }

 private:
  const int thread_ = ::gettid();
};

constinit thread_local bool begun = false;

}  // namespace

bool IsUserThread() { return begun; }

void BeginUserThread() {
  begun = true;
  static thread_local const SignalStack stack;
  static thread_local const Enrolment enrolment;
}

std::vector<BusyThread> ThreadsInUserCode() {
  std::vector<BusyThread> busy;
  const std::lock_guard lock(TheRoll().mutex);
  for (const auto& [thread, slot] : TheRoll().slots) {
    if (UserCode code = slot->Peek()) busy.push_back({thread, std::move(code)});
  }
  return busy;
}

}  // namespace troupe
