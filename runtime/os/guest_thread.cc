#include "troupe/runtime/guest_thread.h"

#include <signal.h>

#include <system_error>

#include "kj/common.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/thread_name.h"
#include "troupe/runtime/thread_owner.h"

namespace troupe {

std::thread StartGuestThread(std::string name, std::function<void()> body) {
  sigset_t blocked, before;
  ::sigfillset(&blocked);
  for (int signal : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS, SIGPROF})
    ::sigdelset(&blocked, signal);
  ::pthread_sigmask(SIG_SETMASK, &blocked, &before);
  KJ_DEFER(::pthread_sigmask(SIG_SETMASK, &before, nullptr));
  try {
    return std::thread([name, body = ThreadOwner::Inherit(std::move(body))]() mutable {
      SetThreadName(name);
      body();
    });
  } catch (const std::system_error& error) {
    Throw(Overloaded("the thread " + name + " cannot start, see `ulimit -u`: " + error.what()));
  }
}

}  // namespace troupe
