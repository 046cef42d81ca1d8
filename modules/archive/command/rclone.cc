#include "rclone.h"

#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "troupe/ops/backup/block_file.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/os/child_process.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr int kRcloneNotFound = 3;  // Its exit code for "directory not found".

kj::AutoCloseFd FileInMemory(const std::string& bytes = "") {
  kj::AutoCloseFd file(::memfd_create("rclone", MFD_CLOEXEC));
  if (file.get() < 0 || !WriteBackupBytes(file.get(), bytes) ||
      ::lseek(file.get(), 0, SEEK_SET) < 0)
    ThrowUnwritable("a file in memory");
  return file;
}

std::string ContentsOf(const kj::AutoCloseFd& file) {
  ::lseek(file.get(), 0, SEEK_SET);
  const kj::String text = kj::FdInputStream(file.get()).readAllText();
  return {text.begin(), text.size()};
}

}  // namespace

bool RcloneResult::is_not_found() const { return ShellCodeOf(status) == kRcloneNotFound; }

void RcloneResult::Require(const std::string& failure) const {
  if (status == 0) return;
  const std::string all(absl::StripAsciiWhitespace(errors));
  Throw(Failed(absl::StrCat(failure, ": rclone ", HowItEnded(status), ": ",
                            Printable(all.substr(all.rfind('\n') + 1)))));
}

RcloneResult RunRclone(std::vector<std::string> arguments, const std::string& input) {
  // The callers try again, and say meanwhile what is wrong. By itself, rclone would be silent for
  // minutes.
  arguments.insert(arguments.begin(),
                   {"rclone", "--ask-password=false", "--retries=1", "--low-level-retries=3",
                    "--contimeout=10s", "--timeout=30s"});
  const kj::AutoCloseFd in = FileInMemory(input), out = FileInMemory(), errors = FileInMemory();
  auto started = ChildProcess::Start({.program = "rclone",
                                      .arguments = std::move(arguments),
                                      .channel_variable = "TROUPE_UNUSED_CHANNEL",
                                      .channel_type = SOCK_STREAM,
                                      .input = in.get(),
                                      .output = out.get(),
                                      .errors = errors.get()});
  if (!started.ok())
    Throw(Failed(absl::StrCat(started.status().message(), "; install the package rclone")));
  siginfo_t ended{};
  while (::waitid(P_PID, (*started)->pid(), &ended, WEXITED | WNOWAIT) != 0 && errno == EINTR) {
  }
  return {(*started)->End(), ContentsOf(out), ContentsOf(errors)};
}

}  // namespace troupe
