#include "troupe/compute/teams/rank_process.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <array>
#include <cstdio>
#include <deque>

#include "troupe/compute/node/keeper_notice.h"
#include "troupe/compute/pmi/mpi_variables.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/compute/teams/pmi_link.h"
#include "troupe/compute/teams/rank_run.h"
#include "troupe/compute/teams/saved_parts.h"
#include "troupe/runtime/os/child_process.h"
#include "troupe/runtime/os/fd_watcher.h"
#include "troupe/runtime/os/uv_host.h"
#include "troupe/runtime/tls/security.h"
#include "troupe/runtime/tls/tls_context.h"

namespace troupe {
namespace {

// For a process that is stopped, and for its end if the kernel has no pidfd_open().
constexpr auto kLookAtProcessEvery = 100 * kj::MILLISECONDS;
constexpr int kLooksAtStoppedMax = 50;
// If somebody signals all processes of a machine, a rank may end before its node gets the signal.
constexpr auto kTimeToDieWithRank = 50 * kj::MILLISECONDS;

class RankProcess final : public RankKeeper, private FdWatcher::Observer {
 public:
  using RankKeeper::RankKeeper;
  ~RankProcess() noexcept override {}

  void Run() override {
    if (!Start()) return OnServerGone();
    while (!child_->ended() && !abort_) {
      Serve();
      if (abort_) break;
      auto alarm = host_.timer().afterDelay(kLookAtProcessEvery);
      alarm = alarm.then([this] { Look(); }).eagerlyEvaluate(nullptr);
      thread_.Park();
    }
    Serve();
    for (auto* watcher : {&listening_, &of_rank_, &of_server_, &of_end_}) watcher->reset();
    OnEnd(StatusOfRank(child_->End()));
  }
  void OnStepSaved(uint64_t step) override { Send({{NoteHead::kSaved, step}}); }
  void OnNotice() override { Send({{NoteHead::kSaveSoon}}); }
  void OnFenced(const std::string& bytes) override {
    SendNote(pmi_->socket(), {NoteHead::kFence}, "", MemoryFile::OfText(bytes).fd.get());
  }

 private:
  // Returns false if the PMI server has died.
  bool Start() {
    const RankCode& code = setup_.code;
    const std::string listener =
        "troupe-rank-" + SecretName(*setup_.team, absl::StrCat("node ", setup_.rank));
    std::vector<std::string> variables;
    if (!code.function || LinksMpi()) {
      auto of_mpi = pmi_.emplace(*setup_.team, welcome_.place.rank).Connect(thread_);
      if (!of_mpi) return false;
      variables = *std::move(of_mpi);
    }
    variables.insert(variables.end(), {absl::StrCat(kRankListenerVariable, "=", listener),
                                       absl::StrCat("TROUPE_RANK=", setup_.rank),
                                       absl::StrCat("TROUPE_RANKS=", welcome_.place.size()),
                                       absl::StrCat("TROUPE_RESTARTS=", welcome_.place.restarts)});
    welcome_.dir = OutputOf(*setup_.team, setup_.team->epoch);
    if (!setup_.team->options.output_dir.empty()) {
      welcome_.dir.Enter(welcome_.place.rank);
      welcome_.has_entered = true;
      variables.push_back("TROUPE_OUTPUT=" + welcome_.dir.files().string());
    }
    listener_ = ListenForNotes(listener);
    const bool reads = setup_.rank == 0 && code.open_input;
    const OwnFd input(reads ? code.open_input() : ::open("/dev/null", O_RDONLY | O_CLOEXEC));
    auto child = ChildProcess::Start({code.function ? kOwnProgram : code.command[0], code.command,
                                      pmi_ ? kPmiSocketVariable : "_TROUPE_UNUSED", SOCK_STREAM,
                                      input.get(), std::move(variables)});
    if (!child.ok()) throw RankError(std::string(child.status().message()));
    child_ = *std::move(child);
    end_.reset(static_cast<int>(::syscall(SYS_pidfd_open, child_->pid(), 0)));
    if (end_) Watch(of_end_, end_.get());
    Watch(listening_, listener_.get());
    if (!pmi_) return true;
    SendNote(pmi_->socket(), {NoteHead::kSocket}, "", child_->channel());
    Watch(of_server_, pmi_->socket());
    return true;
  }
  void Watch(std::optional<FdWatcher>& watcher, int fd) {
    watcher.emplace(dynamic_cast<UvHost&>(host_).port(), fd, static_cast<Observer&>(*this));
  }

  // A rank that somebody has stopped would stall the team in silence.
  void Look() {
    looks_at_stopped_ = child_->stopped() ? looks_at_stopped_ + 1 : 0;
    if (looks_at_stopped_ == kLooksAtStoppedMax) OnKilled(WithRank("it was stopped by a signal"));
    thread_.Unpark();
  }
  void OnFdReady(unsigned) override {
    for (auto* watcher : {&listening_, &of_rank_, &of_server_, &of_end_}) {
      if (*watcher) (*watcher)->Watch(FdWatcher::kNone);
    }
    thread_.Unpark();
  }
  void Send(Note note) {
    unsent_.push_back(std::move(note));
    thread_.Unpark();
  }

  void Serve() {
    if (OwnFd caller = AcceptNotes(listener_.get())) {
      Watch(of_rank_, caller.get());
      channel_ = std::move(caller);
    }
    if (of_rank_) ServeRank();
    if (of_server_) ServeServer();
    for (auto* watcher : {&listening_, &of_server_, &of_end_}) {
      if (*watcher) (*watcher)->Watch(FdWatcher::kReadable);
    }
  }

  void ServeRank() {
    while (auto note = ReceiveNote(channel_.get())) OnNote(*note);
    if (errno != EAGAIN) return of_rank_.reset();
    while (has_joined_ && !unsent_.empty() &&
           SendNote(channel_.get(), unsent_[0].head, "", unsent_[0].file.get())) {
      unsent_.pop_front();
    }
    const bool is_full = has_joined_ && !unsent_.empty() && errno == EAGAIN;
    of_rank_->Watch(FdWatcher::kReadable | (is_full ? FdWatcher::kWritable : FdWatcher::kNone));
  }

  void ServeServer() {
    while (auto note = ReceiveNote(pmi_->socket())) {
      if (note->head.kind == NoteHead::kInit) {
        uses_mpi_ = true;
        has_finalized_ = false;
        Post([](RankEvents& to, uint32_t) { to.OnUsesMpi(); });
      } else if (note->head.kind == NoteHead::kFinalize) {
        has_finalized_ = true;
      } else if (note->head.kind == NoteHead::kAbort) {
        OnAbort(*note);
      } else if (note->head.kind == NoteHead::kFence) {
        Post([bytes = MemoryFile(std::move(note->file)).Text()](RankEvents& to, uint32_t rank) {
          to.OnFence(rank, bytes);
        });
      }
    }
    if (errno == EAGAIN) return;
    of_server_.reset();
    OnServerGone();
  }
  void OnServerGone() {
    const std::string why = WithRank("the PMI server of its machine has ended");
    Post([why](RankEvents& to, uint32_t) { to.OnBroken(why); });
  }
  void OnAbort(const Note& note) {
    if (!abort_) abort_ = {note.text, static_cast<int>(note.head.number)};
  }

  void OnNote(Note& note) {
    const NoteHead head = note.head;
    if (head.kind == NoteHead::kJoin) {
      OnJoin(head.number);
    } else if (head.kind == NoteHead::kLoad && welcome_.place.restored_step) {
      MemoryFile part;
      part.Append(Load().bytes());
      Send({{NoteHead::kAnswer}, "", std::move(part.fd)});
    } else if (head.kind == NoteHead::kStore) {
      Post([head, part = MemoryFile(std::move(note.file)).Map()](RankEvents& to, uint32_t rank) {
        to.OnSave(rank, head.number, {*part, part});
      });
    } else if (head.kind == NoteHead::kReport) {
      OnReport(static_cast<RankReport>(head.number), note.text);
    } else if (head.kind == NoteHead::kBegin) {
      if (std::cmp_not_equal(head.number, child_->pid())) wrapped_pid_ = head.number;
    } else if (head.kind == NoteHead::kExit) {
      if (head.number == wrapped_pid_) wrapped_pid_.reset();
    } else if (head.kind == NoteHead::kStack) {
      signal_ = head.number;
      stack_ = note.text;
    } else if (head.kind == NoteHead::kAbort) {
      OnAbort(note);
    } else {
      throw RankError("it has written to the socket by which it reaches its node");
    }
  }

  void OnReport(RankReport report, const std::string& text) {
    if (report == RankReport::kHasNotice) {
      has_notice_ = true;
    } else if (report == RankReport::kFinished) {
      // The rank has finished only when its process has, because that may still write files.
      result_ = text;
      has_returned_ = true;
    } else {
      TellNode(report, text);
    }
  }

  void OnJoin(uint64_t version) {
    if (version != kRankChannelVersion)
      throw RankError("it was built for another version of troupe");
    if (std::exchange(has_joined_, true))
      throw RankError("it has started a second program with checkpoints");
    const auto tls = SecurityOf(host_)->certificates.Get();
    if (setup_.code.function && tls) {  // For Rank::client().
      const auto& [authority, certificate, key, revoked] = tls->files;
      welcome_.certificates = {authority, certificate, key, revoked};
    }
    welcome_.shared = GetSharedDirs().paths;
    welcome_.not_shared = GetSharedDirs().except;
    unsent_.push_front({{NoteHead::kAnswer}, "", FileOfFields(welcome_).fd});
  }

  void OnKilled(const std::string& why) {
    Post([why](RankEvents& to, uint32_t) { to.OnKilled(why); });
  }
  void OnFault(RankFault fault) {
    Post([fault = std::move(fault)](RankEvents& to, uint32_t) { to.OnFault(fault); });
  }

  // Whether the other ranks need it no more. The notes of the rank and of the PMI server come by
  // two sockets, so neither may overrule the other.
  bool HasLeft() const { return setup_.code.function ? has_returned_ : has_finalized_; }

  // A wrapper may exit with any code. If its rank has vanished without a word, that was killed. But
  // after MPI_Finalize() it may also have called _exit(), and would do so after each restart.
  int StatusOfRank(int status) {
    if (!wrapped_pid_ || abort_ || !WIFEXITED(status)) return status;
    // A shell tells the truth, and so does an MPI that ends the rank for a fatal error.
    if (!HasLeft() && WEXITSTATUS(status) != 0) return status;
    if (!HasLeft() || !stack_.empty()) return W_EXITCODE(0, signal_);
    if (!WasKilled(status)) {
      const std::string why = WithRank(
          "its wrapper hides whether it was killed after MPI_Finalize(), or called _exit(); check "
          "its results");
      std::fprintf(stderr, "troupe: %s\n", why.c_str());
    }
    return status;
  }

  // A script around the program tells of a signal by an exit code, as shells do.
  void OnEnd(int status) {
    const int code = abort_ ? abort_->second : ShellCodeOf(status);
    std::string why = WithRank(abort_ ? abort_->first : "it " + HowItEnded(status));
    has_notice_ |= SigtermsOfNode() != sigterms_before_;
    if (has_notice_) welcome_.dir.MarkStopped();
    if (abort_) return OnError(why, code);
    if (WasKilled(status)) {
      if (HasLeft()) why += " after MPI_Finalize(), but may have had results to write";
      if (code != 128 + SIGKILL) return OnKilled(why);
      // The kernel kills a rank that takes too much memory, and would do so after each restart.
      thread_.Wait(host_.timer().afterDelay(kTimeToDieWithRank));
      why += " (has its machine too little memory?)";
      return Post([why, code](RankEvents& to, uint32_t rank) { to.OnCrashed(rank, why, code); });
    }
    if (WIFSIGNALED(status) || IsCodeOfCrash(code)) {
      why += stack_;
      if (!HasLeft()) return OnFault({why, code, setup_.rank});
      // The work is done, and other ranks may still be writing its results.
      std::fprintf(stderr, "troupe: after MPI_Finalize(), %s\n", why.c_str());
    }
    const bool is_needed = uses_mpi_ || setup_.code.function;
    if (HasLeft() || (code == 0 && !is_needed)) return OnFinished(why, code);
    OnError(uses_mpi_ && !setup_.code.function ? why + " before MPI_Finalize()" : why, code);
  }
  static bool IsCodeOfCrash(int code) {
    return std::ranges::count(std::array{SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT}, code - 128) > 0;
  }

  // A program may react to a notice in any way, so its end then says nothing about its work.
  void OnError(const std::string& why, int code) {
    if (has_notice_) return OnKilled(why + ", after the notice of an eviction");
    OnFault({why, code == 0 ? 1 : code});
  }
  void OnFinished(const std::string& why, int code) {
    if (!uses_mpi_) {
      Post([text = why + " before MPI_Init(), which other ranks have called"](
               RankEvents& to, uint32_t) { to.OnAbsent(text); });
    }
    if (has_notice_) Post([](RankEvents& to, uint32_t) { to.OnMayHaveStoppedEarly(); });
    Post(
        [code, text = result_](RankEvents& to, uint32_t rank) { to.OnFinished(rank, text, code); });
  }

  Host& host_ = thread_.host();
  const uint64_t sigterms_before_ = SigtermsOfNode();
  std::optional<PmiLink> pmi_;
  std::unique_ptr<ChildProcess> child_;
  OwnFd listener_, channel_;  // See kRankListenerVariable.
  OwnFd end_;                 // Becomes readable when the process ends.
  std::optional<FdWatcher> listening_, of_rank_, of_server_, of_end_;  // While each is open.
  std::deque<Note> unsent_;
  bool has_joined_ = false;  // The process uses the channel.
  bool uses_mpi_ = false;
  bool has_finalized_ = false;  // As the PMI server says.
  bool has_returned_ = false;   // From its function, as the rank itself says.
  bool has_notice_ = false;
  int looks_at_stopped_ = 0;
  std::optional<uint64_t> wrapped_pid_;  // Of a rank behind a wrapper, until it exits.
  int signal_ = SIGKILL;
  std::string stack_;
  std::string result_;
  std::optional<std::pair<std::string, int>> abort_;  // Why, and the exit code.
};

}  // namespace

std::unique_ptr<RankKeeper> KeepRankProcess(BlockingThread& thread, const RankSetup& setup,
                                            Welcome welcome) {
  return std::make_unique<RankProcess>(thread, setup, std::move(welcome));
}

}  // namespace troupe
