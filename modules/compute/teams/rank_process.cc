#include "troupe/compute/teams/rank_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <cstdio>
#include <deque>

#include "troupe/compute/shared_dirs.h"
#include "troupe/runtime/os/child_process.h"
#include "troupe/runtime/os/fd_watcher.h"
#include "troupe/runtime/os/uv_host.h"
#include "troupe/runtime/tls/security.h"
#include "troupe/runtime/tls/tls_context.h"

namespace troupe {
namespace {

// The end of the channel shows the end of the process, unless its own children still have it.
constexpr auto kLookAtProcessEvery = 250 * kj::MILLISECONDS;
constexpr int kLooksAtStoppedMax = 20;
// Often all ranks exit with an error, and only rank 0 says why. It gets this time.
constexpr auto kTimeForLastWords = 300 * kj::MILLISECONDS;
// If somebody kills all processes of a machine, the node may outlive its rank for a moment.
constexpr auto kTimeToDieWithRank = 50 * kj::MILLISECONDS;

class RankProcess final : public RankKeeper, private FdWatcher::Observer {
 public:
  using RankKeeper::RankKeeper;
  ~RankProcess() noexcept override {}

  void Run() override {
    Start();
    for (kj::Duration soon = 100 * kj::MICROSECONDS; !child_->ended();) {
      Accept();
      Serve();
      if (!watcher_) soon = std::min(soon + soon / 2, kLookAtProcessEvery);
      auto alarm = host_.timer().afterDelay(watcher_ ? kLookAtProcessEvery : soon);
      alarm = alarm.then([this] { Look(); }).eagerlyEvaluate(nullptr);
      thread_.Park();
    }
    Serve();
    watcher_.reset();
    OnEnd(StatusOfRank(child_->End()));
  }
  void OnArrival(BulkArrival arrival) override {
    PassOn(NoteHead::kAccepted, arrival.to.from, host_.network().Attach(kj::mv(arrival.stream)));
  }
  void OnStepSaved(uint64_t step) override { Send({{NoteHead::kSaved, step}}); }
  void OnNotice() override { Send({{NoteHead::kSaveSoon}}); }

 private:
  void Start() {
    const RankCode& code = setup_.code;
    const bool reads = setup_.rank == 0 && code.open_input;
    const OwnFd input(reads ? code.open_input() : ::open("/dev/null", O_RDONLY | O_CLOEXEC));
    auto child = ChildProcess::Start({code.function ? kOwnProgram : code.command[0],
                                      code.command,
                                      kRankChannelVariable,
                                      SOCK_SEQPACKET,
                                      input.get(),
                                      {absl::StrCat(kRankListenerVariable, "=", Listen()),
                                       absl::StrCat("TROUPE_RANK=", setup_.rank),
                                       absl::StrCat("TROUPE_RANKS=", welcome_.place.nodes.size()),
                                       absl::StrCat("TROUPE_RESTARTS=", welcome_.place.restarts)}});
    if (!child.ok()) throw RankError(std::string(child.status().message()));
    child_ = *std::move(child);
    UseChannel(child_->channel());
  }
  void UseChannel(int channel) {
    channel_ = channel;
    watcher_.emplace(dynamic_cast<UvHost&>(host_).port(), channel, static_cast<Observer&>(*this));
  }

  // Returns the name of the listener.
  std::string Listen() {
    const std::string name = DeriveName(welcome_.secret, absl::StrCat("node ", setup_.rank));
    const sockaddr_un at = AbstractAddress(name);
    listener_.reset(
        CheckSystem(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), "listen"));
    CheckSystem(::bind(listener_.get(), reinterpret_cast<const sockaddr*>(&at), sizeof at),
                "listen");
    CheckSystem(::listen(listener_.get(), 1), "listen");
    listening_.emplace(dynamic_cast<UvHost&>(host_).port(), listener_.get(),
                       static_cast<Observer&>(*this));
    return name;
  }
  void Accept() {
    listening_->Watch(FdWatcher::kReadable);
    // While descriptors are short, accept4() fails even if nobody dials.
    if (pollfd dial{listener_.get(), POLLIN, 0}; ::poll(&dial, 1, 0) <= 0) return;
    OwnFd caller(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (errno != EAGAIN) CheckSystem(caller.get(), "reach its node");
    if (!caller || !PeerIsOwnUser(caller.get())) return;
    UseChannel(caller.get());
    accepted_ = std::move(caller);
  }

  // A rank that somebody has stopped would stall the team in silence.
  void Look() {
    looks_at_stopped_ = child_->stopped() ? looks_at_stopped_ + 1 : 0;
    if (looks_at_stopped_ == kLooksAtStoppedMax) OnKilled(WithRank("it was stopped by a signal"));
    thread_.Unpark();
  }
  void OnFdReady(unsigned) override {
    if (watcher_) watcher_->Watch(FdWatcher::kNone);
    listening_->Watch(FdWatcher::kNone);
    thread_.Unpark();
  }
  void Send(Note note) {
    unsent_.push_back(std::move(note));
    thread_.Unpark();
  }

  void Serve() {
    if (!watcher_) return;
    while (auto note = ReceiveNote(channel_)) OnNote(*note);
    if (errno != EAGAIN) return watcher_.reset();
    while (has_joined_ && !unsent_.empty() &&
           SendNote(channel_, unsent_[0].head, "", unsent_[0].file.get())) {
      unsent_.pop_front();
    }
    const bool is_full = has_joined_ && !unsent_.empty() && errno == EAGAIN;
    watcher_->Watch(FdWatcher::kReadable | (is_full ? FdWatcher::kWritable : FdWatcher::kNone));
  }

  void OnNote(Note& note) {
    const NoteHead head = note.head;
    if (head.kind == NoteHead::kJoin) {
      OnJoin(head.number);
    } else if (head.kind == NoteHead::kLoad && welcome_.place.restored_step) {
      MemoryFile part;
      part.Append(Load().bytes());
      Send({{NoteHead::kAnswer}, "", std::move(part.fd)});
    } else if (head.kind == NoteHead::kDial && head.number < welcome_.place.nodes.size()) {
      tasks_.add(Dial(head.number).then([this, head](kj::Own<kj::AsyncIoStream> stream) {
        PassOn(NoteHead::kDialed, head.number, kj::mv(stream));
      }));
    } else if (head.kind == NoteHead::kStore) {
      Post([head, part = MemoryFile(std::move(note.file)).Map()](RankEvents& to, uint32_t rank) {
        to.OnSave(rank, head.number, head.balance, {*part, part});
      });
    } else if (head.kind == NoteHead::kReport) {
      const auto report = static_cast<RankReport>(head.number);
      // The rank has finished only when its process has, because that may still write files.
      report == RankReport::kFinished ? void(result_ = note.text) : TellNode(report, note.text);
    } else if (head.kind == NoteHead::kBegin) {
      if (std::cmp_not_equal(head.number, child_->pid())) wrapped_pid_ = head.number;
    } else if (head.kind == NoteHead::kExit) {
      if (head.number == wrapped_pid_) wrapped_pid_.reset();
    } else if (head.kind == NoteHead::kStack) {
      signal_ = head.number;
      stack_ = note.text;
    } else if (head.kind == NoteHead::kAbort) {
      abort_ = note.text;
    } else if (head.kind == NoteHead::kLeave) {
      has_left_ = true;
    } else {
      throw RankError("it has written to the descriptor by which it reaches its node");
    }
  }

  void OnJoin(uint64_t version) {
    if (version != kRankChannelVersion)
      throw RankError("it was built for another version of troupe");
    if (std::exchange(has_joined_, true)) throw RankError("it has started a second MPI program");
    Post([](RankEvents& to, uint32_t) { to.OnJoined(); });
    const auto tls = SecurityOf(host_)->certificates.Get();
    welcome_.encrypts = tls != nullptr;
    if (setup_.code.function && tls) {  // For Rank::client().
      const auto& [authority, certificate, key, revoked] = tls->files;
      welcome_.certificates = {authority, certificate, key, revoked};
    }
    welcome_.shared = GetSharedDirs().paths;
    welcome_.not_shared = GetSharedDirs().except;
    unsent_.push_front({{NoteHead::kAnswer}, "", welcome_.Write().fd});
  }

  void PassOn(NoteHead::Kind kind, uint64_t other, kj::Own<kj::AsyncIoStream> stream) {
    OwnFd socket(::fcntl(stream->getFd().orDefault(-1), F_DUPFD_CLOEXEC, 0));
    if (socket) return Send({{kind, other}, "", std::move(socket)});
    TellNode(RankReport::kBroken, welcome_.place.Broken(other, ErrnoText(errno)));
  }

  void OnKilled(const std::string& why) {
    Post([why](RankEvents& to, uint32_t) { to.OnKilled(why); });
  }
  void OnCrashed(const std::string& why, int code) {
    Post([why, code](RankEvents& to, uint32_t rank) { to.OnCrashed(rank, why, code); });
  }

  // A wrapper may exit with any code. If its rank has vanished without a word, that was killed. But
  // after MPI_Finalize() it may also have called _exit(), and would do so after each restart.
  int StatusOfRank(int status) {
    if (!wrapped_pid_ || abort_ || !WIFEXITED(status)) return status;
    if (!has_left_ || !stack_.empty()) return W_EXITCODE(0, signal_);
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
    const int code = ShellCodeOf(status);
    std::string why = WithRank(abort_.value_or("it " + HowItEnded(status)));
    if (!abort_ && WasKilled(status)) {
      if (has_left_) why += " after MPI_Finalize(), but may have had results to write";
      if (code != 128 + SIGKILL) return OnKilled(why);
      // The kernel kills a rank that takes too much memory, and would do so after each restart.
      thread_.Wait(host_.timer().afterDelay(kTimeToDieWithRank));
      return OnCrashed(why + " (has its machine too little memory?)", code);
    }
    if (!abort_ && (WIFSIGNALED(status) || (code > 128 && !stack_.empty()))) {
      why += stack_;
      if (!has_left_) return OnCrashed(why, code);
      // The work is done, and other ranks may still be writing its results.
      std::fprintf(stderr, "troupe: after MPI_Finalize(), %s\n", why.c_str());
    }
    const bool is_needed = has_joined_ || setup_.code.function;
    if (!abort_ && (has_left_ || (code == 0 && !is_needed))) {
      why += " before MPI_Init(), which other ranks have called";
      if (!has_joined_) Post([why](RankEvents& to, uint32_t) { to.OnAbsent(why); });
      return Post([code, text = result_](RankEvents& to, uint32_t rank) {
        to.OnFinished(rank, text, code);
      });
    }
    if (!abort_ && has_joined_ && !setup_.code.function) why += " before MPI_Finalize()";
    if (setup_.rank != 0) thread_.Wait(host_.timer().afterDelay(kTimeForLastWords));
    Post([why, code](RankEvents& to, uint32_t) { to.OnFailed(why, std::max(code, 1)); });
  }

  Host& host_ = thread_.host();
  std::unique_ptr<ChildProcess> child_;
  OwnFd listener_, accepted_;  // See kRankListenerVariable.
  std::optional<FdWatcher> listening_;
  int channel_ = -1;
  std::optional<FdWatcher> watcher_;  // Of the channel, while it is open.
  std::deque<Note> unsent_;           // Has at most two connections for each rank.
  bool has_joined_ = false, has_left_ = false;
  int looks_at_stopped_ = 0;
  std::optional<uint64_t> wrapped_pid_;  // Of a rank behind a wrapper, until it exits.
  int signal_ = SIGKILL;
  std::string stack_;
  std::string result_;
  std::optional<std::string> abort_;
  Tasks tasks_{host_.log(), "rank task failed"};
};

}  // namespace

std::unique_ptr<RankKeeper> KeepRankProcess(BlockingThread& thread, const RankSetup& setup,
                                            Welcome welcome) {
  return std::make_unique<RankProcess>(thread, setup, std::move(welcome));
}

}  // namespace troupe
