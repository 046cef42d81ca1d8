#include "troupe/runtime/os/uv_event_port.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <uv.h>

#include <unistd.h>
#include <array>
#include <csignal>
#include <cstdint>
#include <memory>
#include <mutex>
#include <thread>

#include "kj/debug.h"
#include "kj/exception.h"
#include "kj/time.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/os/boot_clock.h"
#include "troupe/runtime/os/own_fd.h"
#include "troupe/runtime/os/process_limits.h"
#include "troupe/runtime/thread_owner.h"

namespace troupe {

namespace {

// The event port of this thread. A thread-local variable is allowed here, because the port belongs
// to the thread and not to the state of a node.
thread_local UvEventPort* current_port = nullptr;

// True in a child process whose `current_port` was made by the parent.
thread_local bool port_is_inherited = false;

// Runs in the child after fork(). Both processes now share the connections and the epoll object of
// the loop, so the child could write under the parent's name, take the parent's answers, or make
// the parent deaf. Puts useless descriptors in their place, which the child may close.
void DisownPort() {
  if (current_port == nullptr) return;
  port_is_inherited = true;
  int unused = ::epoll_create1(EPOLL_CLOEXEC);
  ::dup3(unused, uv_backend_fd(current_port->loop()), O_CLOEXEC);
  ::close(unused);
  unused = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const auto replace = [](uv_handle_t* handle, void* by) {
    if (int fd = -1; uv_fileno(handle, &fd) == 0) ::dup3(*static_cast<int*>(by), fd, O_CLOEXEC);
  };
  uv_walk(current_port->loop(), replace, &unused);
  ::close(unused);
}

constexpr uint64_t kLongestSleepMs = 1000 * 60 * 60;
// How long the destructor of a port waits for work that still runs on the thread pool.
constexpr uint64_t kFarewellMs = 2000;

constexpr unsigned kBusyPollInterval = 200;  // KJ events between two calls of poll().
// A round polls sockets and timers only for this long after its beginning.
constexpr kj::Duration kRoundTakesInput = 2 * kj::MILLISECONDS;
// How often the inbox still runs after that time. One poll of the sockets brings much more work
// than one run of the inbox, so the inbox would otherwise fall behind.
constexpr int kLateInboxRunsMax = 16;
// A new round begins after this time at the latest. A loop that never runs out of events must still
// read its sockets, and notice its deadlines.
constexpr kj::Duration kEndlessRound = 1 * kj::SECONDS;

kj::TimePoint Now() { return kj::systemPreciseMonotonicClock().now(); }

void Check(int result, const char* what) { KJ_REQUIRE(result == 0, what, uv_strerror(result)); }

// libuv aborts if it cannot make a pipe for its first loop, or the threads of its pool. These two
// functions try that beforehand, so that a process at its limits gets an error.
bool HasDescriptorsForLoop() {
  // Before the two ends of that pipe, libuv opens one for epoll, and since version 1.45 up to two
  // for io_uring.
  std::array<OwnFd, 5> taken;
  for (OwnFd& fd : taken) fd = OwnFd(::epoll_create1(EPOLL_CLOEXEC));
  return static_cast<bool>(taken.back());
}

void RequireThreadsForPool() {
  // The pool has four. The others make up for those that still count for a moment after their end.
  constexpr size_t kThreads = 8;
  [[maybe_unused]] static const bool tried = [] {  // Runs again after an exception.
    std::mutex gate;
    std::array<std::jthread, kThreads> threads;
    const std::lock_guard closed(gate);
    for (auto& thread : threads)
      thread = std::jthread([&gate] { const std::lock_guard lock(gate); });
    return true;
  }();
}

class OffloadWaiter;

struct OffloadRequest {
  uv_work_t request;
  kj::Function<void()> work;
  kj::Maybe<kj::Exception> error;
  OffloadWaiter* waiter;
};

class OffloadWaiter {
 public:
  OffloadWaiter(kj::PromiseFulfiller<void>& fulfiller, uv_loop_t* loop, kj::Function<void()> work)
      : fulfiller_(fulfiller),
        request_(new OffloadRequest{{}, ThreadOwner::Inherit(kj::mv(work)), nullptr, this}) {
    request_->request.data = request_;
    Check(uv_queue_work(loop, &request_->request, &Run, &Done), "uv_queue_work");
  }
  ~OffloadWaiter() {
    if (request_ == nullptr) return;
    request_->waiter = nullptr;
    // uv_cancel() fails if the work is already running. Then the result of the work is ignored.
    uv_cancel(reinterpret_cast<uv_req_t*>(&request_->request));
  }

 private:
  static void Run(uv_work_t* work) {
    auto* request = static_cast<OffloadRequest*>(work->data);
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&]() { request->work(); })) {
      request->error = kj::mv(*e);
    }
  }
  static void Done(uv_work_t* work, int) {
    std::unique_ptr<OffloadRequest> request(static_cast<OffloadRequest*>(work->data));
    OffloadWaiter* waiter = request->waiter;
    if (waiter == nullptr) return;
    waiter->request_ = nullptr;
    KJ_IF_MAYBE (e, request->error) {
      waiter->fulfiller_.reject(kj::mv(*e));
    } else {
      waiter->fulfiller_.fulfill();
    }
  }

  kj::PromiseFulfiller<void>& fulfiller_;
  OffloadRequest* request_;
};

}  // namespace

struct UvEventPort::Handles {
  uv_loop_t loop;
  uv_poll_t wake;
  uv_timer_t timer;
  const Inbox* inbox;
  // The time at which `timer` will fire. Stored so that `timer` is not set again for the same time.
  kj::Maybe<kj::TimePoint> armed;

  static void OnTimer(uv_timer_t* timer) {
    static_cast<Handles*>(timer->data)->armed = nullptr;
    // libuv may run this callback just before it blocks to wait for the sockets. It could then
    // block forever, although a KJ timer is due, because this timer has already fired. uv_stop()
    // makes libuv return without blocking.
    uv_stop(timer->loop);
  }
};

UvEventPort::UvEventPort(Inbox& inbox) : inbox_(inbox), timer_(Now()), handles_(new Handles) {
  Require(current_port == nullptr, "this thread has an event port already, and can have only one");
  [[maybe_unused]] static const int hooked = ::pthread_atfork(nullptr, nullptr, &DisownPort);
  port_is_inherited = false;
  // A write to a closed connection must not end the process. A guest thread blocks that signal.
  sigset_t blocked;
  ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  if (!::sigismember(&blocked, SIGPIPE)) ReplaceSignalAction(SIGPIPE, SIG_DFL, SIG_IGN);
  Handles& h = *handles_;
  h.inbox = &inbox;
  if (!HasDescriptorsForLoop()) {
    delete handles_;
    Check(UV_EMFILE, "uv_loop_init");
  }
  if (const int error = uv_loop_init(&h.loop); error != 0) {
    // If uv_loop_init() runs out of file descriptors halfway, libuv 1.44 leaks the epoll
    // descriptor. So close it here.
    if (uv_backend_fd(&h.loop) > 0) ::close(uv_backend_fd(&h.loop));
    delete handles_;
    Check(error, "uv_loop_init");
  }
  h.wake.data = h.timer.data = &h;
  Check(uv_timer_init(&h.loop, &h.timer), "uv_timer_init");
  Check(uv_poll_init(&h.loop, &h.wake, inbox.wake_fd()), "uv_poll_init");
  Check(uv_poll_start(
            &h.wake, UV_READABLE,
            [](uv_poll_t* p, int, int) { static_cast<Handles*>(p->data)->inbox->ClearWakeFd(); }),
        "uv_poll_start");
  current_port = this;
}

UvEventPort::~UvEventPort() noexcept(false) {
  current_port = nullptr;
  Handles& h = *handles_;
  uv_close(reinterpret_cast<uv_handle_t*>(&h.wake), nullptr);
  // Waits until all work on the thread pool has ended, because the work uses this loop. But work
  // that waits for a name server must not delay the end of the process. So after kFarewellMs the
  // loop is leaked instead.
  uv_update_time(&h.loop);
  uv_timer_start(&h.timer, &Handles::OnTimer, kFarewellMs, 0);
  uv_unref(reinterpret_cast<uv_handle_t*>(&h.timer));
  h.armed = Now();
  while (h.armed != nullptr && uv_loop_alive(&h.loop)) uv_run(&h.loop, UV_RUN_ONCE);
  uv_close(reinterpret_cast<uv_handle_t*>(&h.timer), nullptr);
  uv_run(&h.loop, UV_RUN_NOWAIT);
  if (uv_loop_close(&h.loop) == 0) {
    delete handles_;
  } else {
    KJ_LOG(WARNING, "the event loop is not freed, because a request or a handle is still in use");
  }
}

UvEventPort& UvEventPort::Current() {
  KJ_REQUIRE(current_port != nullptr, "this thread has no event loop of libuv");
  return *current_port;
}

void UvEventPort::PollWhileBusy(kj::EventLoop& events, kj::WaitScope& scope) {
  events_ = &events;
  scope.setBusyPollInterval(kBusyPollInterval);
}

uv_loop_s* UvEventPort::loop() { return &handles_->loop; }

kj::Timer& UvEventPort::timer() {
  if (uses_exact_timer_) return exact_timer_;
  return timer_;
}

kj::Promise<void> UvEventPort::Offload(kj::Function<void()> work) {
  KJ_IF_MAYBE (e, kj::runCatchingExceptions(&RequireThreadsForPool)) return kj::mv(*e);
  return kj::newAdaptedPromise<void, OffloadWaiter>(loop(), kj::mv(work));
}

bool UvEventPort::wait() {
  pauses_.store(pauses() + 1, std::memory_order_relaxed);
  return BeginRound(inbox_.RunSome() ? Sleep::kForbidden : Sleep::kAllowed);
}

bool UvEventPort::poll() {
  const bool busy = events_ != nullptr && events_->isRunnable();
  const kj::Duration age = Now() - round_began_;
  if (!busy || age >= kEndlessRound) return BeginRound(Sleep::kForbidden);
  if (age < kRoundTakesInput) return Turn(Sleep::kForbidden);
  // Timers must not fire while the sockets are not read, because a timeout would take an unread
  // answer for silence.
  if (++late_polls_ <= kLateInboxRunsMax) inbox_.RunSome();
  return false;
}

kj::Duration UvEventPort::Awake() const {
  return Now() - made_ - slept_nanoseconds_.load(std::memory_order_relaxed) * kj::NANOSECONDS;
}

void UvEventPort::wake() const { inbox_.Wake(); }

bool UvEventPort::BeginRound(Sleep sleep) {
  const bool woken = Turn(sleep);
  round_began_ = timer_.now();
  late_polls_ = 0;
  return woken;
}

bool UvEventPort::Turn(Sleep sleep) {
  Require(!port_is_inherited,
          "this UvMachine was made before fork(), and belongs to the parent process: make the "
          "machine and its clients after fork()");
  ArmTimer();
  const bool may_sleep = sleep == Sleep::kAllowed && inbox_.TrySleep();
  if (may_sleep) {
    const kj::TimePoint began = Now();
    uv_run(&handles_->loop, UV_RUN_ONCE);
    const int64_t slept = (Now() - began) / kj::NANOSECONDS;
    slept_nanoseconds_.store(slept_nanoseconds_.load(std::memory_order_relaxed) + slept,
                             std::memory_order_relaxed);
  } else {
    uv_run(&handles_->loop, UV_RUN_NOWAIT);
  }
  BootClock::ForgetRecent();
  inbox_.RunSome();
  // Advances the KJ clock in every turn of the loop, even if no timer is set. KJ counts each new
  // delay from this clock's time. If the clock lagged behind, new timers would fire too early.
  timer_.advanceTo(Now());
  return inbox_.TakeWake();
}

void UvEventPort::ArmTimer() {
  Handles& h = *handles_;
  KJ_IF_MAYBE (next, timer_.nextEvent()) {
    KJ_IF_MAYBE (armed, h.armed) {
      if (*armed == *next) return;
    }
    uint64_t ms =
        KJ_ASSERT_NONNULL(timer_.timeoutToNextEvent(Now(), kj::MILLISECONDS, kLongestSleepMs));
    uv_update_time(&h.loop);
    // Because libuv rounds times, the timer may fire up to 1 ms early. Then the next turn sets the
    // timer again.
    uv_timer_start(&h.timer, &Handles::OnTimer, ms, 0);
    h.armed = *next;
  } else if (h.armed != nullptr) {
    uv_timer_stop(&h.timer);
    h.armed = nullptr;
  }
}

}  // namespace troupe
