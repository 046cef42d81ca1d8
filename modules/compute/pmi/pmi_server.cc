#include "troupe/compute/pmi/pmi_server.h"

#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <list>
#include <mutex>

#include "troupe/compute/pmi/pmi1.h"
#include "troupe/compute/pmi/pmix.h"
#include "troupe/compute/ranks/node_channel.h"

namespace troupe {
namespace {

constexpr size_t kPmiLineBytesMax = 4096;  // MPICH's have at most 1024.
constexpr int kLastBarrierMs = 1000;       // For the last messages of a waiting rank to leave.

class PmiServer final : public PmiEvents {
 public:
  explicit PmiServer(PmiJob job) : job_(std::move(job)) {}

  [[noreturn]] void Run() {
    while (true) {
      std::vector<pollfd> files = {{listener_.get(), POLLIN, 0}};
      for (const Connection& one : connections_) {
        files.push_back({one.is_open ? one.keeper.get() : -1, POLLIN, 0});
        files.push_back({one.pmi.get(), POLLIN, 0});
      }
      const int ready =
          ::poll(files.data(), files.size(), pmi1_.IsInLastBarrier() ? kLastBarrierMs : -1);
      if (ready == 0) pmi1_.OpenLastBarrier();
      if (ready <= 0) continue;
      for (size_t at = 1; Connection & one : connections_) {
        if (files[at++].revents != 0) ReadNotes(one);
        if (files[at++].revents != 0) ReadLines(one);
      }
      if (OwnFd keeper = AcceptNotes(listener_.get())) connections_.push_back({std::move(keeper)});
    }
  }

  void OnInit(int rank) override { Tell(rank, {NoteHead::kInit}); }
  void OnFinalize(int rank) override { Tell(rank, {NoteHead::kFinalize}); }
  void OnAbort(int rank, int exit_code, std::string why) override {
    if (why.empty())
      why = absl::StrCat("it has ended by a fatal error of MPI, or by MPI_Abort() with the code ",
                         exit_code);
    Tell(rank, {NoteHead::kAbort, static_cast<uint32_t>(exit_code)}, why);
  }
  void Fence(std::string bytes, std::function<void(std::string_view)> done) override {
    if (job_.hosts.size() == 1) return done(bytes);
    const std::lock_guard lock(mutex_);
    fences_.emplace_back(std::move(bytes), std::move(done));
    if (fences_.size() == 1) SendFence();
  }

 private:
  struct Connection {
    OwnFd keeper;
    bool is_open = true;
    int rank = -1;
    OwnFd pmi = {};
    std::string unread = "";
  };

  void Tell(int rank, NoteHead head, std::string_view text = "", int file = -1) {
    const std::lock_guard lock(mutex_);
    if (ranks_.contains(rank)) SendNote(ranks_[rank]->keeper.get(), head, text, file);
  }
  void SendFence() {
    Tell(first_rank_, {NoteHead::kFence}, "", MemoryFile::OfText(fences_.front().first).fd.get());
  }
  void OnFenced(const std::string& bytes) {
    std::unique_lock lock(mutex_);
    if (fences_.empty()) return;
    const auto done = std::move(fences_.front().second);
    fences_.pop_front();
    if (!fences_.empty()) SendFence();
    lock.unlock();
    done(bytes);
  }

  void ReadNotes(Connection& from) {
    while (auto note = ReceiveNote(from.keeper.get())) {
      if (note->head.kind == NoteHead::kPrepare) Prepare(from, static_cast<int>(note->head.number));
      if (note->head.kind == NoteHead::kSocket) from.pmi = std::move(note->file);
      if (note->head.kind == NoteHead::kFence) OnFenced(MemoryFile(std::move(note->file)).Text());
    }
    from.is_open = errno == EAGAIN;
  }
  void Prepare(Connection& from, int rank) {
    std::string variables;
    if (pmix_ != nullptr) {
      for (const std::string& variable : pmix_->Admit(rank)) variables += variable + '\0';
    }
    const std::lock_guard lock(mutex_);
    from.rank = rank;
    ranks_[rank] = &from;
    Tell(rank, {NoteHead::kAnswer}, "", MemoryFile::OfText(variables).fd.get());
  }

  void ReadLines(Connection& from) {
    std::array<char, kPmiLineBytesMax> bytes;
    const ssize_t count = ::recv(from.pmi.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (count <= 0) return from.pmi.reset();
    from.unread.append(bytes.data(), static_cast<size_t>(count));
    while (true) {
      const size_t end = std::min(from.unread.find('\n'), kPmiLineBytesMax);
      if (end >= from.unread.size()) return;
      pmi1_.OnLine(from.rank, std::string_view(from.unread).substr(0, end));
      from.unread.erase(0, end + 1);
    }
  }
  // A rank reads each answer before it asks again, so the socket has room.
  void AnswerLine(int rank, const std::string& line) {
    ::send(ranks_.at(rank)->pmi.get(), line.data(), line.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  }

  const PmiJob job_;
  const int first_rank_ = job_.RanksOn(job_.machine).front();
  const OwnFd listener_ = ListenForNotes(job_.socket);
  std::list<Connection> connections_;
  // The thread of libpmix reads the next two. Only the main thread changes `ranks_`.
  std::recursive_mutex mutex_;
  std::map<int, Connection*> ranks_;
  std::deque<std::pair<std::string, std::function<void(std::string_view)>>> fences_;
  Pmi1 pmi1_{job_, *this, [this](int rank, const std::string& line) { AnswerLine(rank, line); }};
  const std::unique_ptr<Pmix> pmix_ = Pmix::Start(job_, *this);
};

}  // namespace

void RunPmiServerIfAsked() {
  const char* const variable = std::getenv(kPmiServerVariable);
  if (variable == nullptr) return;
  // These are for the ranks, or for the whole machine. The node ends this process.
  for (const int signal : {SIGTERM, SIGUSR1, SIGUSR2, SIGPIPE}) std::signal(signal, SIG_IGN);
  pollfd channel{static_cast<int>(std::strtol(variable, nullptr, 10)), POLLIN, 0};
  Retrying([&] { return ::poll(&channel, 1, -1); });
  try {
    if (auto note = ReceiveNote(channel.fd)) {
      // The threads of libpmix may use it until the process ends, also after an error.
      (new PmiServer(FieldsOfFile<PmiJob>(MemoryFile(std::move(note->file)))))->Run();
    }
  } catch (const std::exception& error) {
    SendNote(channel.fd, {NoteHead::kAbort, 1}, error.what());
  }
  std::_Exit(1);
}

}  // namespace troupe
