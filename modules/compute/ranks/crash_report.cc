#include "troupe/compute/ranks/crash_report.h"

#include <dlfcn.h>
#include <execinfo.h>

#include <csignal>
#include <cstdio>

#include "absl/debugging/symbolize.h"
#include "troupe/compute/ranks/node_channel.h"

namespace troupe {
namespace {

int crash_channel = -1;

void SendStackAndDie(int signal) {
  ::alarm(5);  // The crash may have left a lock that dladdr() needs.
  void* frames[26];
  const int depth = ::backtrace(frames, std::size(frames));
  char text[kNoteTextBytesMax];
  size_t size = 0;
  for (int i = 2; i < depth && size < sizeof text; ++i) {  // The first two are those of the signal.
    // A return address may lie in the next function.
    const char* const at = static_cast<char*>(frames[i]) - (i > 2);
    char name[128];
    Dl_info file = {"?", nullptr, nullptr, nullptr};
    ::dladdr(at, &file);
    size += std::snprintf(text + size, sizeof text - size, "\n  %s (%s+%#tx)",
                          absl::Symbolize(at, name, sizeof name) ? name : "?",
                          ::basename(file.dli_fname), at - static_cast<char*>(file.dli_fbase));
  }
  SendNote(crash_channel, {NoteHead::kStack, static_cast<uint64_t>(signal)}, {text, size});
  std::raise(signal);
}

// Open MPI and UCX install handlers that only print a stack, of which the node would not learn.
bool IsHandlerOfProgram(const struct sigaction& action) {
  if (action.sa_handler == SIG_DFL) return false;
  Dl_info file = {};
  if (::dladdr(reinterpret_cast<void*>(action.sa_handler), &file) == 0) return true;
  const std::string_view name = ::basename(file.dli_fname);
  return !name.starts_with("libopen-pal") && !name.starts_with("libucs") &&
         !name.starts_with("libpsm") && !name.starts_with("libinfinipath");
}

}  // namespace

void ReportCrashesTo(int channel) {
  crash_channel = channel;
  void* frame;
  ::backtrace(&frame, 1);  // Its first call allocates.
  static char spare_stack[128 << 10];
  const stack_t stack{spare_stack, 0, sizeof spare_stack};
  if (stack_t old; ::sigaltstack(nullptr, &old) == 0 && !old.ss_sp) ::sigaltstack(&stack, nullptr);
  for (const int signal : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP}) {
    struct sigaction action;
    if (::sigaction(signal, nullptr, &action) != 0 || IsHandlerOfProgram(action)) continue;
    action.sa_handler = SendStackAndDie;
    action.sa_flags = SA_ONSTACK | SA_RESETHAND;
    ::sigaction(signal, &action, nullptr);
  }
}

}  // namespace troupe
