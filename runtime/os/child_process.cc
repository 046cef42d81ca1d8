#include "troupe/runtime/os/child_process.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <csignal>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/os/process_limits.h"

namespace troupe {
namespace {

std::vector<char*> PointersTo(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

// Returns 0 or an errno. The child inherits the descriptors `kept`, but no ignored signal.
int SpawnChild(ProcessOptions& options, std::initializer_list<int> kept, pid_t& pid) {
  for (char** entry = environ; *entry != nullptr; ++entry) options.variables.push_back(*entry);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  // Duplicating a descriptor onto itself only clears its close-on-exec flag.
  for (const int fd : kept) ::posix_spawn_file_actions_adddup2(&actions, fd, fd);
  if (options.input >= 0) ::posix_spawn_file_actions_adddup2(&actions, options.input, 0);
  if (options.output >= 0) ::posix_spawn_file_actions_adddup2(&actions, options.output, 1);
  if (options.errors >= 0) ::posix_spawn_file_actions_adddup2(&actions, options.errors, 2);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t all;
  ::sigfillset(&all);
  ::posix_spawnattr_setsigdefault(&attributes, &all);
  ::posix_spawnattr_setflags(
      &attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK);
  const int error =
      ::posix_spawnp(&pid, options.program.c_str(), &actions, &attributes,
                     PointersTo(options.arguments).data(), PointersTo(options.variables).data());
  ::posix_spawn_file_actions_destroy(&actions);
  return error;
}

bool ChildIsIn(pid_t child, int state) {
  siginfo_t info{};
  return child == 0 || ::waitid(P_PID, child, &info, state | WNOHANG | WNOWAIT) != 0 ||
         info.si_pid != 0;
}

}  // namespace

std::vector<std::string> OwnArguments() {
  std::vector<std::string> arguments;
  std::ifstream file("/proc/self/cmdline");
  for (std::string one; std::getline(file, one, '\0');) arguments.push_back(one);
  return arguments;
}

absl::StatusOr<std::unique_ptr<ChildProcess>> ChildProcess::Start(ProcessOptions options) {
  ReplaceSignalAction(SIGCHLD, SIG_IGN, SIG_DFL);  // If it is ignored, exit codes are lost.
  int sockets[2] = {-1, -1}, pipe[2] = {-1, -1};
  const bool opened = ::socketpair(AF_UNIX, options.channel_type | SOCK_CLOEXEC, 0, sockets) == 0 &&
                      ::pipe2(pipe, O_CLOEXEC) == 0;
  int error = opened ? 0 : errno;
  const OwnFd theirs[] = {OwnFd(sockets[0]), OwnFd(pipe[0])};
  auto child = std::make_unique<ChildProcess>();
  child->channel_.reset(sockets[1]);
  child->lifeline_.reset(pipe[1]);
  options.variables.push_back(absl::StrCat(options.channel_variable, "=", sockets[0]));
  if (opened) error = SpawnChild(options, {sockets[0], pipe[0]}, child->pid_);
  if (error != 0) {
    return absl::UnavailableError(
        absl::StrCat(options.program, " does not start: ", ErrnoText(error)));
  }
  // When the parent's end of the pipe closes, the kernel kills the group. Unlike PR_SET_PDEATHSIG,
  // this needs no help from the child, and reaches a program behind a script.
  ::fcntl(pipe[0], F_SETOWN, -child->pid_);
  ::fcntl(pipe[0], F_SETSIG, SIGKILL);
  ::fcntl(pipe[0], F_SETFL, O_ASYNC);
  return child;
}

bool ChildProcess::ended() const { return HasEnded(pid_); }
bool ChildProcess::stopped() const { return ChildIsIn(pid_, WSTOPPED); }
int ChildProcess::End() { return pid_ == 0 ? 0 : EndProcess(std::exchange(pid_, 0)); }

bool HasEnded(pid_t child) { return ChildIsIn(child, WEXITED); }
bool HasStopped(pid_t child) { return ChildIsIn(child, WSTOPPED | WEXITED); }

int EndProcess(pid_t child) {
  // Does not change the status of a process that is ending already. It may have left its group.
  for (const pid_t whom : {-child, child}) ::kill(whom, SIGKILL);
  int status = 0;
  Retrying([&] { return ::waitpid(child, &status, 0); });
  return status;
}

int ShellCodeOf(int status) {
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

bool WasKilled(int status) {
  const int signal = ShellCodeOf(status) - 128;
  return signal == SIGKILL || signal == SIGTERM || signal == SIGINT || signal == SIGHUP;
}

std::string HowItEnded(int status) {
  if (!WIFSIGNALED(status)) return absl::StrCat("exited with code ", WEXITSTATUS(status));
  const char* name = ::sigabbrev_np(WTERMSIG(status));
  return name == nullptr ? absl::StrCat("got signal ", WTERMSIG(status))
                         : absl::StrCat("got SIG", name);
}

}  // namespace troupe
