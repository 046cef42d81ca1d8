#include "troupe/testing/search/trial.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/invariant.h"
#include "troupe/testing/search/judge.h"

namespace troupe::testing {

struct Trial::Shared {
  Verdict verdict;
  absl::Duration loop_limit;
  bool finished = false;
  int signal = 0;
  FixedText culprit;
};

Trial::Shared* Trial::of_child_ = nullptr;

Trial::Trial(const Script& script, Plan plan, Output output) : plan_(std::move(plan)) {
  void* memory =
      mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) KJ_FAIL_SYSCALL("mmap", errno);
  shared_ = new (memory) Shared;
  shared_->loop_limit = script.options.loop_limit;
  shared_->culprit.Set("the program");
  std::fflush(nullptr);
  KJ_SYSCALL(child_ = fork());
  if (child_ == 0) BeChild(script, output);
}

Trial::~Trial() {
  if (child_ > 0 && kill(child_, SIGKILL) == 0) waitpid(child_, nullptr, 0);
  munmap(shared_, sizeof(Shared));
}

void Trial::BeChild(const Script& script, Output output) noexcept {
  of_child_ = shared_;
  if (output == Output::kDropped) {
    for (int file : {STDOUT_FILENO, STDERR_FILENO}) dup2(open("/dev/null", O_WRONLY), file);
  }
  static char spare[64 << 10];  // For the handler, after a stack overflow.
  const stack_t stack = {.ss_sp = spare, .ss_flags = 0, .ss_size = sizeof spare};
  sigaltstack(&stack, nullptr);
  struct sigaction action = {};
  action.sa_handler = &OnSignal;
  action.sa_flags = SA_ONSTACK;
  for (int number : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGPROF, SIGALRM})
    sigaction(number, &action, nullptr);
  Stack::Prepare();
  NoteProgress();
  Judge(script, plan_, shared_->verdict);
  shared_->finished = true;
  std::fflush(nullptr);
  _exit(0);
}

void Trial::NoteProgress() {
  if (of_child_ == nullptr) return;
  const itimerval computing = {{}, absl::ToTimeval(of_child_->loop_limit)};
  setitimer(ITIMER_PROF, &computing, nullptr);
  // Code that blocks takes no processor time. No busy machine stops a process for so long.
  const itimerval blocking = {{}, absl::ToTimeval(of_child_->loop_limit + absl::Minutes(1))};
  setitimer(ITIMER_REAL, &blocking, nullptr);
}

void Trial::OnSignal(int number) {
  of_child_->signal = number;
  if (AnInvariantIsBroken()) {
    of_child_->culprit.Set("a bug in troupe");
  } else if (const UserCode code = UserCode::Current()) {
    of_child_->culprit.Set(code.occasion().place);
    for (const char* part : {" of ", code.owner().type_name, "/", code.owner().key.c_str()})
      of_child_->culprit.Append(part);
  }
  // This comes last, because it may crash, too, if the stack is damaged.
  of_child_->verdict.stack.Capture(__builtin_return_address(0));
  _exit(1);
}

const Verdict& Trial::verdict() {
  if (child_ == 0) return shared_->verdict;
  int status = 0;
  KJ_SYSCALL(waitpid(child_, &status, 0));
  child_ = 0;
  if (shared_->finished) return shared_->verdict;
  const int number =
      shared_->signal == 0 && WIFSIGNALED(status) ? WTERMSIG(status) : shared_->signal;
  const std::string how =
      number == SIGPROF || number == SIGALRM ? " is in an endless loop, or blocks its thread"
      : number != 0 ? absl::StrCat(" crashes its node: ", strsignal(number))
                    : absl::StrCat(" crashes its node: exit code ", WEXITSTATUS(status));
  shared_->verdict.finding = Finding::kCrash;
  shared_->verdict.what.Set(shared_->culprit.str() + how);
  return shared_->verdict;
}

}  // namespace troupe::testing
