#include "troupe/runtime/signal_stack.h"

#include <signal.h>
#include <sys/mman.h>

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

}  // namespace

void ReserveSignalStack() { static thread_local const SignalStack stack; }

}  // namespace troupe
