// Child processes and their pipes, for `troupe run` and its keepers.
//
// All functions block. Each object may be used by only one thread at a time.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "kj/io.h"
#include "troupe/runtime/os/child_process.h"

namespace troupe {

// Splits the bytes from a pipe into lines.
class LineReader {
 public:
  // Gets a line with its '\n', or a piece of a line without one.
  using Take = absl::FunctionRef<void(std::string_view)>;

  LineReader() = default;
  LineReader(kj::AutoCloseFd pipe, size_t line_bytes_max)
      : pipe_(kj::mv(pipe)), line_bytes_max_(line_bytes_max) {}

  int fd() const { return pipe_.get(); }  // -1 once the pipe has ended.
  // Reads once. At the end of the pipe, calls Finish().
  void Read(Take take);
  // Reads what the pipe has now, also an unfinished last line, and closes the pipe.
  void Finish(Take take);
  bool has_unfinished() const { return !unfinished_.empty(); }
  void TakeUnfinished(Take take);

 private:
  bool ReadSome(Take take);  // Returns false at the end of the pipe.

  kj::AutoCloseFd pipe_;
  size_t line_bytes_max_ = 0;
  std::string unfinished_;
};

// A process in a group of its own, and without a terminal. So Ctrl-C spares it, and kill(-pid) also
// ends the processes that it has started.
struct StartedProcess {
  pid_t pid = 0;
  kj::AutoCloseFd input;  // The pipes to its standard input, output and error.
  kj::AutoCloseFd output;
  kj::AutoCloseFd errors;
};

// A node is killed if the caller dies, and its standard input is a socket (run_input_feed.h).
// The ranks of an MPI program write to a pseudo-terminal, as under Open MPI's mpirun. With a pipe,
// they would buffer more than a line, which would mix their lines, and lose their last words.
enum class ChildRole : uint8_t { kKeeper, kNode, kNodeOfMpi };

// Starts a program. A name without '/' is searched in PATH. Errors: Unavailable, naming the
// program.
absl::StatusOr<StartedProcess> StartProcess(const std::vector<std::string>& command,
                                            ChildRole role);
std::vector<pid_t> ChildrenOf(pid_t parent);
void EndOwnChildren();  // Also those that this process inherits meanwhile.

std::string OwnPath();  // Of the program that this process runs.

absl::Status ErrnoFailure(const std::string& what);  // Appends the text for errno.
// Returns false if not all bytes could be written, for example because the reader has ended.
bool WriteAll(int fd, std::string_view bytes);

}  // namespace troupe
