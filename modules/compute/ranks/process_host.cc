#include "troupe/compute/ranks/process_host.h"

#include <poll.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>

#include "troupe/compute/ranks/crash_report.h"
#include "troupe/compute/ranks/flush_output.h"

namespace troupe {
namespace {

// For handlers. The program and the library each have this variable, and only one has joined.
ProcessHost* host_of_process = nullptr;

}  // namespace

bool ProcessHost::HasNode() { return std::getenv(kRankListenerVariable) != nullptr; }

std::unique_ptr<ProcessHost> ProcessHost::Join() {
  auto host = std::make_unique<ProcessHost>();
  host->channel_ = DialForNotes(std::getenv(kRankListenerVariable));
  CheckSystem(host->channel_.get(), "reach its node");
  ::unsetenv(kRankListenerVariable);  // Programs that the rank starts are no ranks.
  host_of_process = host.get();
  ReportCrashesTo(host->channel_.get());
  host->welcome_ = FieldsOfFile<Welcome>(host->Ask({NoteHead::kJoin, kRankChannelVersion}));
  SendNote(host->channel_.get(), {NoteHead::kBegin, uint64_t(::getpid())});
  std::atexit([] {
    SendNote(host_of_process->channel_.get(), {NoteHead::kExit, uint64_t(::getpid())});
  });
  static_cast<RankPlace&>(*host) = host->welcome_.place;
  host->saved_step_ = host->restored_step;
  return host;
}

void ProcessHost::Abort(const std::string& why) const {
  FlushOutput();
  if (!SendNote(channel_.get(), {NoteHead::kAbort, 1}, why)) {
    std::fprintf(stderr, "troupe: %s\n", why.c_str());
  }
  std::_Exit(1);
}

void ProcessHost::Report(RankReport report, const std::string& text) {
  if (report == RankReport::kWarning) {
    std::fprintf(stderr, "troupe: %s: %s\n", NameOf(rank).c_str(), text.c_str());
    return;
  }
  uses_checkpoints_ |= report == RankReport::kUsesCheckpoints;
  TakeSigtermAsNotice();
  FlushOutput();  // The node may now kill the process.
  SendNote(channel_.get(), {NoteHead::kReport, static_cast<uint64_t>(report)}, text);
}

void ProcessHost::OnSigterm(int signal, siginfo_t* info, void* context) {
  static std::atomic<bool> is_inside = false;  // The program's handler may pass the signal back.
  ProcessHost& host = *host_of_process;
  const int error = errno;
  host.has_notice_ = true;
  SendNote(host.channel_.get(), {NoteHead::kReport, static_cast<uint64_t>(RankReport::kHasNotice)});
  errno = error;
  const struct sigaction& own = host.programs_sigterm_;
  if (own.sa_handler == SIG_DFL || is_inside.exchange(true)) return;
  (own.sa_flags & SA_SIGINFO) != 0 ? own.sa_sigaction(signal, info, context)
                                   : own.sa_handler(signal);
  is_inside = false;
}

// A machine that shuts down sends SIGTERM to all its processes, and the rank must live until its
// next step. A handler of the program is still called. The program may install one at any time, so
// each call for checkpoints looks again.
void ProcessHost::TakeSigtermAsNotice() {
  struct sigaction action;
  if (!uses_checkpoints_ || ::sigaction(SIGTERM, nullptr, &action) != 0) return;
  if (action.sa_handler == SIG_IGN || action.sa_sigaction == OnSigterm) return;
  programs_sigterm_ = action;
  if (action.sa_handler == SIG_DFL) action.sa_flags = SA_RESTART;
  action.sa_flags |= SA_SIGINFO;
  action.sa_sigaction = OnSigterm;
  ::sigaction(SIGTERM, &action, nullptr);
}

bool ProcessHost::ShouldSave() {
  TakeSigtermAsNotice();
  ReadNotes();
  return has_notice_;
}

void ProcessHost::StorePart(uint64_t step, std::span<const ConstBytes> pieces) {
  FlushOutput();  // No restart writes the output before this step again.
  TakeSigtermAsNotice();
  loaded_ = nullptr;
  has_notice_ = false;
  const MemoryFile part = MemoryFile::Of(pieces);
  const bool sent = SendNote(channel_.get(), {NoteHead::kStore, step}, "", part.fd.get());
  CheckSystem(sent ? 0 : -1, "reach its node");
}

void ProcessHost::LoadPart(const std::function<void(ConstBytes)>& use) {
  if (loaded_ == nullptr) loaded_ = Ask({NoteHead::kLoad}).Map();
  use(*loaded_);
}

bool ProcessHost::AwaitSaved(uint64_t step, absl::Duration limit) {
  const auto began = std::chrono::steady_clock::now();
  for (ReadNotes(); saved_step_ != step; ReadNotes()) {
    if (absl::FromChrono(std::chrono::steady_clock::now() - began) >= limit) return false;
    pollfd channel{channel_.get(), POLLIN, 0};
    ::poll(&channel, 1, 1000);
  }
  return true;
}

// The node answers, or else ends this process.
MemoryFile ProcessHost::Ask(NoteHead question) {
  CheckSystem(SendNote(channel_.get(), question) ? 0 : -1, "reach its node");
  for (pollfd channel{channel_.get(), POLLIN, 0}; !answer_; ReadNotes()) ::poll(&channel, 1, -1);
  return MemoryFile(std::move(answer_));
}

void ProcessHost::ReadNotes() {
  while (auto note = ReceiveNote(channel_.get())) {
    if (note->head.kind == NoteHead::kAnswer) return void(answer_ = std::move(note->file));
    if (note->head.kind == NoteHead::kSaved) saved_step_ = note->head.number;
    if (note->head.kind == NoteHead::kSaveSoon) has_notice_ = true;
  }
  if (errno != EAGAIN) std::_Exit(1);  // The node has died.
}

}  // namespace troupe
