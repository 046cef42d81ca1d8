#include "troupe/compute/ranks/process_host.h"

#include <fcntl.h>
#include <openssl/crypto.h>
#include <sched.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "troupe/compute/ranks/connections.h"
#include "troupe/compute/ranks/crash_report.h"
#include "troupe/compute/ranks/flush_output.h"

namespace troupe {
namespace {

// A waiting rank spins, then yields its core between looks, and then sleeps. Waking takes up to
// 0.1 ms, which is little after kYieldFor. Without a core of its own, a rank makes way much sooner.
constexpr uint64_t kSpinRounds = 256;
constexpr absl::Duration kYieldFor = absl::Milliseconds(20);
constexpr absl::Duration kYieldForIfCrowded = absl::Milliseconds(2);
// A system call in each round would triple the time of a message in shared memory.
constexpr uint64_t kLooksPerPoll = 8;
constexpr int kSleepMsMax = 50;
constexpr int kNoNode = -1, kClosedByWrapper = -2;  // In place of a channel.
constexpr absl::Duration kWaitForLastStep = absl::Seconds(30);

std::atomic<bool> rank_has_notice = false;
struct sigaction programs_sigterm = {};  // The program's own handler, if it has one.
std::atomic<bool> program_got_sigterm = false;

void OnSigtermOfRank(int signal, siginfo_t* info, void* context) {
  static std::atomic<bool> is_inside = false;  // The program's handler may pass the signal back.
  rank_has_notice = true;
  if (programs_sigterm.sa_handler == SIG_DFL || is_inside.exchange(true)) return;
  program_got_sigterm = true;
  if ((programs_sigterm.sa_flags & SA_SIGINFO) != 0) {
    programs_sigterm.sa_sigaction(signal, info, context);
  } else {
    programs_sigterm.sa_handler(signal);
  }
  is_inside = false;
}

int FindChannel() {
  const char* const variable = std::getenv(kRankChannelVariable);
  if (variable == nullptr) return kNoNode;
  std::setvbuf(stdout, nullptr, _IOLBF, 0);  // It is a pipe, and a kill would lose the buffer.
  const int channel = std::atoi(variable);
  if (::isfdtype(channel, S_IFSOCK) != 1) return kClosedByWrapper;
  ReportCrashesTo(channel);
  return channel;
}
// Before main(), because a program may print and crash before it joins.
int node_channel = FindChannel();

void DialNode() {
  const char* const name = std::getenv(kRankListenerVariable);
  const sockaddr_un node = AbstractAddress(name == nullptr ? "" : name);
  OwnFd channel(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  CheckSystem(::connect(channel.get(), reinterpret_cast<const sockaddr*>(&node), sizeof node),
              "reach its node");
  if (!PeerIsOwnUser(channel.get())) throw RankError("its node belongs to another user");
  node_channel = channel.release();
  ReportCrashesTo(node_channel);
}

}  // namespace

bool ProcessHost::HasNode() { return node_channel != kNoNode; }

std::unique_ptr<ProcessHost> ProcessHost::Join() {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);  // A static destructor may still send.
  auto host = std::make_unique<ProcessHost>();
  if (HasNode()) {
    ::unsetenv(kRankChannelVariable);  // Programs that the rank starts are no ranks.
    if (::fcntl(node_channel, F_SETFD, FD_CLOEXEC) != 0) DialNode();
    host->welcome_ = Welcome::Read(host->Ask({NoteHead::kJoin, kRankChannelVersion}));
    SendNote(node_channel, {NoteHead::kBegin, uint64_t(::getpid())});
    std::atexit([] { SendNote(node_channel, {NoteHead::kExit, uint64_t(::getpid())}); });
  }
  static_cast<RankPlace&>(*host) = host->welcome_.place;
  host->stored_step_ = host->saved_step_ = host->restored_step;
  host->ShareMemory();
  host->MoveToOwnCore();
  return host;
}

void ProcessHost::ShareMemory() {
  const absl::Time since = Now();
  bool warned = false;
  memory_.emplace(welcome_, [&](int other) {
    const absl::Duration waited = Now() - since;
    ::usleep(std::clamp<int64_t>(absl::ToInt64Microseconds(waited / 16), 200, 50'000));
    const auto why = absl::StrCat("it still waits for rank ", other,
                                  " to start (nodes with one address and zone must share memory)");
    if (waited > wait_limit) throw RankError(why);
    if (waited > absl::Seconds(30) && !std::exchange(warned, true))
      Report(RankReport::kWarning, why);
  });
}

// Ranks that start on one core can stay there for long, because they take turns. This does not bind
// the rank, whose threads may need more cores.
void ProcessHost::MoveToOwnCore() const {
  cpu_set_t allowed, own = {};
  if (nodes.size() == 1 || ::sched_getaffinity(0, sizeof allowed, &allowed) != 0) return;
  for (int core = 0, before = rank % CPU_COUNT(&allowed); before >= 0; ++core) {
    if (CPU_ISSET(core, &allowed) && before-- == 0) CPU_SET(core, &own);
  }
  for (const cpu_set_t* cores : {&own, &allowed}) ::sched_setaffinity(0, sizeof own, cores);
}

void ProcessHost::Leave() {
  const auto delivered = [](const auto& entry) { return entry.second->HasDelivered(); };
  while (std::ranges::count_if(sockets_, delivered) < std::ssize(sockets_)) PollFiles(1);
  if (uses_checkpoints_ && (program_got_sigterm || may_stop_early)) DieOfSigterm();
  SendNote(node_channel, {NoteHead::kLeave});
}

// A program that stops early exits like one that has finished. So the team starts again from the
// last step, which is right for both.
void ProcessHost::DieOfSigterm() {
  Report(RankReport::kWarning,
         "it ends after the notice of an eviction, so its work does not count as finished");
  const absl::Time limit = Now() + kWaitForLastStep;
  while (SavedStep() != stored_step_ && Now() < limit) ::usleep(5000);
  FlushOutput();
  sigset_t none;
  ::sigemptyset(&none);
  ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
  std::signal(SIGTERM, SIG_DFL);
  std::raise(SIGTERM);
  std::_Exit(128 + SIGTERM);
}

void ProcessHost::Abort(const std::string& why, int exit_code) {
  FlushOutput();
  if (!SendNote(node_channel, {NoteHead::kAbort}, why)) {
    std::fprintf(stderr, "troupe: %s\n", why.c_str());
  }
  std::_Exit(exit_code);
}

// ---- Pipes

Pipe& ProcessHost::PipeTo(int other) {
  if (!pipes_.contains(other) && machines[other] != machines[rank]) {
    SendNote(node_channel, {NoteHead::kDial, static_cast<uint64_t>(other)});
  }
  return AddPipe(other);
}

Pipe& ProcessHost::AddPipe(int other) {
  auto& pipe = pipes_[other];
  if (pipe != nullptr) return *pipe;
  piped_.push_back(other);
  const bool is_near = machines[other] == machines[rank];
  return *(pipe = is_near ? memory_->Open(other) : std::make_unique<Connections>());
}

const std::vector<int>& ProcessHost::Look() {
  while (const auto other = memory_->NextOpener()) AddPipe(*other);
  const size_t near = memory_->ranks().size();
  ++looks_;
  if (near < nodes.size() && (near == 1 || welcome_.crowded || looks_ % kLooksPerPoll == 0))
    PollFiles(0);
  return piped_;
}

// Returns true if any file has had news.
bool ProcessHost::PollFiles(int milliseconds) {
  files_ = {{node_channel, POLLIN, 0}, {milliseconds > 0 ? memory_->bell() : -1, POLLIN, 0}};
  for (const auto& [other, socket] : sockets_) files_.push_back(socket->Wish());
  if (::poll(files_.data(), files_.size(), milliseconds) <= 0) return false;
  for (size_t i = 2; i < files_.size(); ++i) {
    if (files_[i].revents != 0) sockets_[i - 2].second->OnReady(files_[i].revents);
  }
  if (files_[1].revents != 0) ::recv(memory_->bell(), nullptr, 0, 0);
  if (files_[0].revents != 0) ReadNotes();
  return true;
}

// Reports trouble only when it has lasted: at the end, ranks exit while others still read.
void ProcessHost::CheckSockets() {
  if (sockets_.empty() || Now() < check_at_) return;
  check_at_ = Now() + absl::Milliseconds(500);
  for (const auto& [other, socket] : sockets_) {
    const std::string why = socket->Trouble();
    if (why.empty()) continue;
    if (++troubled_checks_ == 4) Report(RankReport::kBroken, Broken(other, why));
    return;
  }
  troubled_checks_ = 0;
}

// ---- Time

bool ProcessHost::Idle(uint64_t rounds) {
  const uint64_t spins = welcome_.crowded ? 0 : sockets_.empty() ? kSpinRounds : kSpinRounds / 8;
  if (rounds == 0 && std::exchange(next_sleep_ms_, 0) > 0) memory_->SetSleeping(false);
  if (rounds < spins) return false;
  const absl::Time now = Now();
  if (rounds == spins) idle_since_ = now;
  if (now - idle_since_ < (welcome_.crowded ? kYieldForIfCrowded : kYieldFor)) {
    ::sched_yield();
    return now - idle_since_ > absl::Milliseconds(1);
  }
  // One more round follows SetSleeping(), for what was written before.
  if (next_sleep_ms_ == 0 || PollFiles(next_sleep_ms_)) next_sleep_ms_ = 0;
  memory_->SetSleeping(true);
  next_sleep_ms_ = std::min(2 * next_sleep_ms_ + 1, kSleepMsMax);
  CheckSockets();
  return true;
}

void ProcessHost::Yield() {
  looks_ |= kLooksPerPoll - 1;  // The next test may come much later, and must see the sockets.
  if (!welcome_.crowded && looks_ % kSpinRounds >= kLooksPerPoll) return;
  ::sched_yield();
  CheckSockets();
}

absl::Time ProcessHost::Now() {
  return absl::UnixEpoch() + absl::FromChrono(std::chrono::steady_clock::now().time_since_epoch());
}

// ---- The node

void ProcessHost::Report(RankReport report, const std::string& text) {
  if (report == RankReport::kWarning) {
    std::fprintf(stderr, "troupe: %s: %s\n", NameOf(rank).c_str(), text.c_str());
    return;
  }
  uses_checkpoints_ |= report == RankReport::kUsesCheckpoints && HasNode();
  TakeSigtermAsNotice();
  FlushOutput();  // The node may now kill the process.
  SendNote(node_channel, {NoteHead::kReport, static_cast<uint64_t>(report)}, text);
}

// A machine that shuts down sends SIGTERM to all its processes, and the rank must live until its
// next step. A handler of the program is still called. The program may install one at any time, so
// each call for checkpoints looks again.
void ProcessHost::TakeSigtermAsNotice() {
  struct sigaction action;
  if (!uses_checkpoints_ || ::sigaction(SIGTERM, nullptr, &action) != 0) return;
  if (action.sa_handler == SIG_IGN || action.sa_sigaction == OnSigtermOfRank) return;
  programs_sigterm = action;
  if (action.sa_handler == SIG_DFL) action.sa_flags = SA_RESTART;
  action.sa_flags |= SA_SIGINFO;
  action.sa_sigaction = OnSigtermOfRank;
  ::sigaction(SIGTERM, &action, nullptr);
}

bool ProcessHost::ShouldSave() {
  TakeSigtermAsNotice();
  if (HasNode()) ReadNotes();
  return rank_has_notice;
}

void ProcessHost::StorePart(uint64_t step, uint64_t balance, std::span<const ConstBytes> pieces) {
  FlushOutput();  // No restart writes the output before this step again.
  if (!HasNode()) return void(saved_step_ = step);
  TakeSigtermAsNotice();
  stored_step_ = step;
  loaded_ = nullptr;
  rank_has_notice = false;
  const MemoryFile part = MemoryFile::Of(pieces);
  const bool sent = SendNote(node_channel, {NoteHead::kStore, step, balance}, "", part.fd.get());
  CheckSystem(sent ? 0 : -1, "reach its node");
}

void ProcessHost::LoadPart(const std::function<void(ConstBytes)>& use) {
  if (loaded_ == nullptr) loaded_ = Ask({NoteHead::kLoad}).Map();
  use(*loaded_);
}

std::optional<uint64_t> ProcessHost::SavedStep() {
  if (HasNode()) ReadNotes();
  return saved_step_;
}

// The node answers, or else ends this process.
MemoryFile ProcessHost::Ask(NoteHead question) {
  CheckSystem(SendNote(node_channel, question) ? 0 : -1, "reach its node");
  for (pollfd channel{node_channel, POLLIN, 0}; !answer_; ReadNotes()) ::poll(&channel, 1, -1);
  return MemoryFile(std::move(answer_));
}

void ProcessHost::ReadNotes() {
  while (auto note = ReceiveNote(node_channel)) {
    if (note->head.kind == NoteHead::kAnswer) return void(answer_ = std::move(note->file));
    if (note->head.kind == NoteHead::kSaved) {
      saved_step_ = note->head.number;
    } else if (note->head.kind == NoteHead::kSaveSoon) {
      rank_has_notice = true;
    } else if (const int other = note->head.number; machines[other] != machines[rank]) {
      const bool dialed = note->head.kind == NoteHead::kDialed;
      auto socket = std::make_unique<RankSocket>(std::move(note->file), welcome_,
                                                 dialed ? rank : other, dialed ? other : rank);
      static_cast<Connections&>(AddPipe(other)).Add(*socket);
      sockets_.emplace_back(other, std::move(socket));
    }
  }
  if (errno != EAGAIN) std::_Exit(1);  // The node has died.
}

}  // namespace troupe
