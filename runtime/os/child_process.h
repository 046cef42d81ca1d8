// ChildProcess: a process for work that may crash, with a Unix socket to its parent.
//
// The child and its own children are a process group, which is killed with this object, or when the
// parent dies. The functions may block, and the simulator does not replace them.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/runtime/os/own_fd.h"

namespace troupe {

inline constexpr char kOwnProgram[] = "/proc/self/exe";
std::vector<std::string> OwnArguments();

struct ProcessOptions {
  std::string program;                      // Without a slash, it is searched in PATH.
  std::vector<std::string> arguments;       // With argument 0.
  std::string channel_variable;             // Tells the child the descriptor of its socket.
  int channel_type;                         // Such as SOCK_STREAM.
  int input = -1;                           // Its standard input, if not that of the parent.
  std::vector<std::string> variables = {};  // NAME=VALUE, beside those of the parent.
  int output = -1;  // Its standard output and error, if not those of the parent.
  int errors = -1;
};

class ChildProcess {
 public:
  // Errors: Unavailable, with the name of the program.
  static absl::StatusOr<std::unique_ptr<ChildProcess>> Start(ProcessOptions options);
  ~ChildProcess() { End(); }

  int pid() const { return pid_; }
  int channel() const { return channel_.get(); }
  // The channel may still be open then, because the child's children can inherit it.
  bool ended() const;
  bool stopped() const;  // By a signal, not by a debugger.
  int End();             // Kills the group. Returns the child's status, as waitpid() does.

 private:
  int pid_ = 0;  // 0 after End().
  OwnFd channel_, lifeline_;
};

bool HasEnded(pid_t child);    // It keeps its pid until EndProcess() is called.
bool HasStopped(pid_t child);  // With all its threads, by a signal or by its end.
int EndProcess(pid_t child);   // As ChildProcess::End().

std::string HowItEnded(int status);  // Such as "got SIGSEGV".
int ShellCodeOf(int status);         // The exit code, or 128 plus the signal.
// True for a signal from outside, such as SIGKILL, also behind a shell or srun. False for a crash.
bool WasKilled(int status);

}  // namespace troupe
