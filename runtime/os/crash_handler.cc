#include "troupe/runtime/os/crash_handler.h"

#include <dirent.h>
#include <execinfo.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <unwind.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <cstdlib>
#include <cstring>

#include "absl/debugging/symbolize.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/log.h"
#include "troupe/runtime/os/process_limits.h"
#include "troupe/runtime/socket_address.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/user_threads.h"

namespace troupe {

namespace {

struct FatalSignal {
  int number;
  const char* name;
  // True if the signal is no fault of the thread that gets it, unless that thread has raised it.
  // Programs may use such a signal for their own purposes, so it is handled only if it would end
  // the process.
  bool is_message = false;
};
constexpr FatalSignal kFatalSignals[] = {{SIGSEGV, "SIGSEGV"},
                                         {SIGBUS, "SIGBUS"},
                                         {SIGFPE, "SIGFPE"},
                                         {SIGILL, "SIGILL"},
                                         {SIGABRT, "SIGABRT"},
                                         {SIGTRAP, "SIGTRAP"},
                                         {SIGSYS, "SIGSYS"},
                                         {SIGALRM, "SIGALRM", true},
                                         {SIGUSR1, "SIGUSR1", true},
                                         {SIGUSR2, "SIGUSR2", true},
                                         {SIGQUIT, "SIGQUIT", true},
                                         {SIGXCPU, "SIGXCPU", true},
                                         {SIGVTALRM, "SIGVTALRM", true},
                                         {SIGPROF, "SIGPROF", true}};

// The process ends after this time in the handler, which may hang on a disk, on a full pipe, or on
// a lock of a thread that it has stopped.
constexpr unsigned kHandlerSecondsMax = 3;
constexpr int kStopMillisecondsMax = 50;  // Threads that block signals never stop.

// The crash note, and the addresses to which the handler sends it.
struct Mail {
  CrashNote note;
  std::array<SocketAddress, 32> to;
  size_t count = 0;
};

// All data that the handler needs. It is never destroyed, because a thread may crash while the
// process ends.
struct Prepared {
  pid_t pid = ::getpid();
  std::string node;
  std::string path;
  std::atomic<int> file = -1;
  int socket4 = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  int socket6 = ::socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  int threads = ::open("/proc/self/task", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  std::array<struct sigaction, NSIG> earlier = {};
  // The handler reads the one that `mail` points to. SetCrashNote() writes the other.
  std::array<Mail, 2> mails;
  std::atomic<Mail*> mail = nullptr;
  std::atomic<int> ending_by = 0;    // The signal of the first thread that has crashed.
  std::atomic<pid_t> ending_on = 0;  // That thread.
  // These count the threads that the handler has stopped, and those of them that were running an
  // actor's code. `stopped_code` is the code of one of those.
  int threads_to_stop = 0;
  std::atomic<int> stopped = 0;
  std::atomic<int> stopped_in_code = 0;
  std::atomic<const UserCode*> stopped_code = nullptr;
  std::atomic<pid_t> guarded = 0;  // The thread that is in SurviveFaults().
  sigjmp_buf faulted;
  // Set by CrashThread(), whose caller never returns.
  const char* verdict_cause = nullptr;
  std::atomic<const UserCode*> verdict = nullptr;
};
Prepared* prepared = nullptr;

// The runs of all event loops. Those of further loops are read only if their own thread crashes.
constexpr size_t kShownLoopsMax = 256;
constinit std::array<std::atomic<const RecentRuns*>, kShownLoopsMax> shown_runs = {};
constinit thread_local const RecentRuns* runs_of_this_thread = nullptr;

// ---- The rest of this namespace runs in the handler, and so takes no locks and allocates nothing.

void Unblock(int signal) {
  sigset_t set;
  ::sigemptyset(&set);
  ::sigaddset(&set, signal);
  ::pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
}

// Collects text for standard error. It writes at most 4 KiB at a time, which a pipe never mixes
// with other writes.
class CrashLog {
 public:
  ~CrashLog() { Flush(); }
  CrashLog& operator<<(std::string_view text) {
    for (const char c : text) Put(c);
    return *this;
  }
  // Adds text that may contain any bytes, without those that would break the line or JSON.
  CrashLog& Clean(std::string_view text) {
    for (const char c : text) Put(c < ' ' || c > '~' || c == '"' || c == '\\' ? '?' : c);
    return *this;
  }

 private:
  void Put(char c) {
    if (size_ == buffer_.size()) Flush();
    buffer_[size_++] = c;
  }
  void Flush() {
    if (::write(STDERR_FILENO, buffer_.data(), std::exchange(size_, 0)) < 0) return;
  }

  std::array<char, 4096> buffer_;
  size_t size_ = 0;
};

// Runs `work`, which follows pointers in memory that may be damaged, until it ends or faults.
void SurviveFaults(auto work) {
  sigset_t blocked;
  ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  prepared->guarded = ::gettid();
  for (const int signal : {SIGSEGV, SIGBUS}) Unblock(signal);
  if (sigsetjmp(prepared->faulted, 1) == 0) work();
  prepared->guarded = 0;
  // Any other fault of the handler must end the process, and not enter the handler again.
  ::pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
}

// If the stack is damaged, the frames that were found until then stay.
void Backtrace(std::span<void*> frames) {
  SurviveFaults([frames] { ::backtrace(frames.data(), frames.size()); });
}

// Returns true if this thread has crashed within malloc() or one of its relatives. They crash on
// damage that any earlier code may have done. This needs no symbols, which a program may lack.
bool CrashedInAllocator() {
  const void* const entries[] = {
      reinterpret_cast<void*>(&::malloc),        reinterpret_cast<void*>(&::free),
      reinterpret_cast<void*>(&::calloc),        reinterpret_cast<void*>(&::realloc),
      reinterpret_cast<void*>(&::aligned_alloc), reinterpret_cast<void*>(&::posix_memalign)};
  std::array<void*, 24> frames = {};
  Backtrace(frames);
  return std::ranges::any_of(frames, [&entries](void* frame) {
    return frame != nullptr &&
           std::ranges::count(entries, _Unwind_FindEnclosingFunction(frame)) > 0;
  });
}

// Leaves out the frames of the handler, which end with the address that it returns to.
void LogStack(CrashLog& log, std::string_view before_frame, void* handler_return) {
  std::array<void*, 40> frames = {};
  Backtrace(frames);
  const auto count = std::ranges::find(frames, nullptr) - frames.begin();
  const auto own = std::ranges::find(frames, handler_return) - frames.begin();
  for (auto i = own < count ? own + 1 : 0; i < count; ++i) {
    std::array<char, 512> name;
    log << before_frame;
    if (absl::Symbolize(frames[i], name.data(), name.size())) {
      log.Clean(name.data());
    } else {
      const auto address = reinterpret_cast<uintptr_t>(frames[i]);
      const char* end = std::to_chars(name.begin(), name.end(), address, 16).ptr;
      log << "0x" << std::string_view(name.data(), end);
    }
  }
}

void LogCrash(const CrashFacts& facts, void* handler_return) {
  const bool certain = facts.blame == CrashBlame::kCertain;
  const bool json = StandardErrorLogFormat() == LogFormat::kJson;
  const char* event = certain ? "an actor has crashed this node" : "this node has crashed";
  CrashLog log;
  const auto field = [&](const char* key) -> CrashLog& {
    return json ? log << "\",\"" << key << "\":\"" : log << " " << key << "=";
  };
  (log << (json ? R"({"level":"error","logger":")" : "     crash ERROR   ")).Clean(prepared->node);
  (json ? field("event") : log << " ") << event;
  field("cause") << facts.cause;
  if (const UserCode& code = facts.code) {
    field(certain ? "actor" : "suspect").Clean(code.owner().type_name);
    (log << "/").Clean(code.owner().key);
    field("in").Clean(code.occasion().place);
  }
  if (json) field("stack");
  LogStack(log, json ? "\\n" : "\n    at ", handler_return);
  log << (json ? "\"}\n" : "\n");
}

void SendNote(const CrashFacts& facts) {
  Mail* mail = prepared->mail.load();
  if (mail == nullptr) return;
  mail->note.Complete(facts, absl::FromUnixSeconds(::time(nullptr)));
  const auto bytes = mail->note.bytes();
  for (size_t i = 0; i < CrashNote::kCopies * mail->count; ++i) {
    const SocketAddress& to = mail->to[i % mail->count];
    ::sendto(to.family() == AF_INET6 ? prepared->socket6 : prepared->socket4, bytes.data(),
             bytes.size(), MSG_DONTWAIT, to.data(), to.size());
  }
  // Only the process ends, and not the machine, so the file needs no flush.
  if (::ftruncate(prepared->file, 0) == 0)
    (void)!::pwrite(prepared->file, bytes.data(), bytes.size(), 0);
}

// Sends a signal to all other threads, which then wait in the handler for the end of the process.
void StopOtherThreads() {
  alignas(dirent64) std::array<char, 4096> entries;
  for (ssize_t size;
       (size = ::getdents64(prepared->threads, entries.data(), entries.size())) > 0;) {
    for (ssize_t at = 0; at < size;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries.data() + at);
      at += entry->d_reclen;
      pid_t thread = 0;
      std::from_chars(entry->d_name, entry->d_name + std::strlen(entry->d_name), thread);
      if (thread == 0 || thread == ::gettid()) continue;
      prepared->threads_to_stop += ::tgkill(prepared->pid, thread, SIGABRT) == 0;
    }
  }
}

[[noreturn]] void EndWith(int status) {
  for (;;) ::syscall(SYS_exit_group, status);
}

[[noreturn]] void EndBy(int signal) {
  ::signal(signal, SIG_DFL);
  Unblock(signal);
  ::raise(signal);
  EndWith(128 + signal);  // The first process of a container ignores signals that it sends itself.
}

// Returns only on the first thread that calls it, which is then the only one that runs.
void TakeOverProcess(int signal) {
  if (int none = 0; !prepared->ending_by.compare_exchange_strong(none, signal)) {
    const UserCode code = UserCode::Current();
    if (code) {
      prepared->stopped_code = &code;
      ++prepared->stopped_in_code;
    }
    ++prepared->stopped;
    for (;;) ::pause();
  }
  prepared->ending_on = ::gettid();
  StopOtherThreads();
  ::signal(SIGALRM, [](int) { EndBy(prepared->ending_by); });
  Unblock(SIGALRM);
  ::alarm(kHandlerSecondsMax);
}

void Report(const CrashFacts& facts, void* handler_return) {
  SendNote(facts);
  LogCrash(facts, handler_return);
}

void Report(const UserCode& code, std::string_view cause, void* handler_return) {
  Report({cause, code ? CrashBlame::kCertain : CrashBlame::kNobody, code}, handler_return);
}

void AwaitOtherThreads() {
  const timespec millisecond{0, 1'000'000};
  for (int i = 0; i < kStopMillisecondsMax && prepared->stopped < prepared->threads_to_stop; ++i) {
    ::nanosleep(&millisecond, nullptr);
  }
}

// For a crash in a thread that the program has started. Returns the code of the only actor that was
// running, which may well have been waiting for that thread, or null.
const UserCode* OnlyOtherCode() {
  AwaitOtherThreads();
  return prepared->stopped_in_code == 1 ? prepared->stopped_code.load() : nullptr;
}

// Reports a crash that earlier code may have caused by damaging memory. The recent runs of all
// loops are its suspects.
void ReportSuspects(std::string_view cause, void* handler_return) {
  AwaitOtherThreads();
  std::array<const RecentRuns*, 1 + kShownLoopsMax> loops = {runs_of_this_thread};
  std::ranges::copy(shown_runs, loops.begin() + 1);
  Report(CrashFacts::OfUnknownCode(cause, UserCode::Current(), loops), handler_return);
}

// Decides whose code has caused the crash, and reports it.
void Blame(const FatalSignal& fatal, const siginfo_t& info, void* handler_return) {
  if (AnInvariantIsBroken()) return Report(UserCode(), "a bug in troupe", handler_return);
  if (const UserCode* verdict = prepared->verdict) {
    return Report(*verdict, prepared->verdict_cause, handler_return);
  }
  const bool raised = info.si_code <= 0 && info.si_pid == prepared->pid;
  if (!raised && (info.si_code <= 0 || fatal.is_message)) {
    return Report(UserCode(), fatal.name, handler_return);  // The signal has come from outside.
  }
  if (CrashedInAllocator()) return ReportSuspects(fatal.name, handler_return);
  if (const UserCode* other = IsUserThread() ? nullptr : OnlyOtherCode()) {
    constexpr std::string_view kWhere = " in a thread";
    std::array<char, 32> cause;
    char* end = std::ranges::copy(kWhere, ::stpcpy(cause.data(), fatal.name)).out;
    return Report(*other, {cause.data(), end}, handler_return);
  }
  UserCode code = UserCode::Current();
  if (!code) SurviveFaults([&code] { code = internal::CodeThatAwaitsThisEvent(); });
  code ? Report(code, fatal.name, handler_return) : ReportSuspects(fatal.name, handler_return);
}

void OnFatalSignal(int signal, siginfo_t* info, void* context) {
  if (prepared->guarded == ::gettid()) siglongjmp(prepared->faulted, 1);
  if (::getpid() == prepared->pid) {  // A child that fork() has made is not the node.
    TakeOverProcess(signal);
    Blame(*std::ranges::find(kFatalSignals, signal, &FatalSignal::number), *info,
          __builtin_return_address(0));
  }
  const struct sigaction& earlier = prepared->earlier[signal];
  if (earlier.sa_handler != SIG_DFL && earlier.sa_handler != SIG_IGN) {
    ::alarm(0);  // A sanitizer or a crash reporter may take long.
    earlier.sa_flags& SA_SIGINFO ? earlier.sa_sigaction(signal, info, context)
                                 : earlier.sa_handler(signal);
  }
  EndBy(signal);
}

void OnExit(int status, void*) {
  if (prepared == nullptr || ::getpid() != prepared->pid || !UserCode::Current()) return;
  if (prepared->ending_on == ::gettid())
    return;  // The handler of a crash reporter ends the process.
  TakeOverProcess(SIGABRT);
  Report(UserCode::Current(), "exit()", __builtin_return_address(0));
  EndWith(status == 0 ? 1 : status);  // A supervisor must not take this for an orderly end.
}

}  // namespace

std::optional<CrashNote> InstallCrashHandler(const std::string& node,
                                             const std::string& note_path) {
  if (prepared == nullptr) {
    prepared = new Prepared;
    void* frame = nullptr;
    ::backtrace(&frame, 1);  // The first call loads a library, which the handler must not do.
    struct sigaction action = {};
    action.sa_sigaction = OnFatalSignal;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    ::sigfillset(&action.sa_mask);
    for (const FatalSignal& fatal : kFatalSignals) {
      struct sigaction& earlier = prepared->earlier[fatal.number];
      ::sigaction(fatal.number, nullptr, &earlier);
      if (!fatal.is_message || earlier.sa_handler == SIG_DFL)
        ::sigaction(fatal.number, &action, nullptr);
      // If a fault's signal is blocked, the kernel ends the process without any handler.
      if (!fatal.is_message) UnblockSignal(fatal.number);
    }
    ::on_exit(OnExit, nullptr);
    std::at_quick_exit([] { OnExit(1, nullptr); });
  }
  prepared->node = node;
  if (prepared->file >= 0) ::close(prepared->file);
  prepared->path = note_path;
  prepared->file = ::open(note_path.c_str(), O_RDWR | O_CLOEXEC);
  std::array<std::byte, sizeof(CrashNote)> bytes;
  const ssize_t size = ::pread(prepared->file, bytes.data(), bytes.size(), 0);
  return size > 0 ? CrashNote::Parse(std::span(bytes).first(size)) : std::nullopt;
}

void SetCrashNote(const CrashNote& note, const std::vector<std::string>& addresses) {
  // Only now is it certain that the data directory belongs to this node.
  if (prepared->file < 0 && !prepared->path.empty()) {
    prepared->file = ::open(prepared->path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  }
  Mail& mail = prepared->mails[prepared->mail == &prepared->mails[0] ? 1 : 0];
  mail.note = note;
  mail.count = 0;
  for (const std::string& text : addresses) {
    const auto address = SocketAddress::Parse(text);
    if (address.ok() && mail.count < mail.to.size()) mail.to[mail.count++] = *address;
  }
  prepared->mail = &mail;
}

void ShowRunsToCrashHandler(const RecentRuns& runs) {
  runs_of_this_thread = &runs;
  for (auto& entry : shown_runs) {
    if (const RecentRuns* none = nullptr; entry.compare_exchange_strong(none, &runs)) return;
  }
}

void HideRunsFromCrashHandler(const RecentRuns& runs) {
  if (runs_of_this_thread == &runs) runs_of_this_thread = nullptr;
  for (auto& entry : shown_runs) {
    if (entry == &runs) entry = nullptr;
  }
}

void CrashThread(int thread, const UserCode& code, const char* cause) {
  prepared->verdict_cause = cause;
  prepared->verdict = &code;
  if (::tgkill(prepared->pid, thread, SIGABRT) == 0) ::sleep(1);
  std::abort();  // The thread has ended, or blocks the signal.
}

void EraseCrashNoteFile() { (void)!::ftruncate(prepared->file, 0); }

}  // namespace troupe

// The C library calls no handler for these two, so they are replaced. Libraries end the process in
// this way when they give up: Abseil's LOG(QFATAL), for example.
extern "C" [[gnu::weak]] void _exit(int status) {
  troupe::OnExit(status, nullptr);
  troupe::EndWith(status);
}
extern "C" [[gnu::weak]] void _Exit(int status) noexcept { _exit(status); }
