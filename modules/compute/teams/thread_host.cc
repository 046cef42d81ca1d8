#include "troupe/compute/teams/thread_host.h"

#include <list>

#include "troupe/compute/ranks/connections.h"
#include "troupe/compute/ranks/pieces.h"
#include "troupe/compute/teams/rank_run.h"

namespace troupe {
namespace {

class ThreadHost final : public RankKeeper, public RankHost {
 public:
  using RankKeeper::RankKeeper;
  ~ThreadHost() noexcept override {}

  void Run() override {
    static_cast<RankPlace&>(*this) = welcome_.place;
    saved_step_ = restored_step;
    tasks_.add(Tick());
    RankRun run(thread_, *this, welcome_, blobs());
    run.Run(setup_.code.function);
    Report(RankReport::kFinished, run.result);
    run.messenger.WaitUntil([] { return false; }, "the other ranks to finish");
  }
  void OnStepSaved(uint64_t step) override {
    saved_step_ = step;
    thread_.Unpark();
  }
  // Only a node's connection counts, and its dialer reports a failure.
  void OnArrival(BulkArrival arrival) override {
    const auto from = static_cast<int>(arrival.to.from);
    tasks_.add(Adopt(from, AcceptBulk(host_, kj::mv(arrival))).catch_([](kj::Exception&&) {}));
  }

  // Waits for the dial, because the other node does not wait long for the first bytes.
  Pipe& PipeTo(int other) override {
    if (pipes_.contains(other)) return pipes_[other];
    Watch(other, Adopt(other, EncryptBulk(host_, thread_.Wait(Dial(other)), Side::kDialed)));
    return pipes_[other];
  }
  const std::vector<int>& Look() override {
    if (thread_.stopped()) throw ThreadStopped();
    return piped_;
  }
  bool Idle(uint64_t rounds) override {
    if (rounds > 0) thread_.Park();
    return true;
  }
  void Yield() override { thread_.Wait(host_.timer().afterDelay(1 * kj::MICROSECONDS)); }
  absl::Time Now() override { return host_.clock().Now(); }
  void Report(RankReport report, const std::string& text) override { TellNode(report, text); }
  void StorePart(uint64_t step, uint64_t balance, std::span<const ConstBytes> pieces) override {
    std::vector<std::byte> part;
    JoinPieces(pieces, [&](ConstBytes some) { part.insert(part.end(), some.begin(), some.end()); });
    Post([step, balance, bytes = SharedBytes(std::move(part))](RankEvents& to, uint32_t rank) {
      to.OnSave(rank, step, balance, bytes);
    });
  }
  void LoadPart(const std::function<void(ConstBytes)>& use) override { use(Load().bytes()); }
  std::optional<uint64_t> SavedStep() override { return saved_step_; }

 private:
  // Has at most one read and one write under way, each with a buffer of its own.
  struct StreamPipe final : Pipe {
    StreamPipe(ThreadHost& owner, int other, BulkConnection connection)
        : owner(owner), other(other), connection(kj::mv(connection)) {}
    ~StreamPipe() noexcept override {}

    size_t Write(ConstBytes head, ConstBytes body) override {
      if (writes) return 0;
      size_t size = TakeBytes(head, out);
      size += TakeBytes(body, std::span(out).subspan(size));
      auto writing = connection.stream->write(out, size);
      writes = !IsReadyNow(writing);
      if (writes) owner.Watch(other, writing.then([this] { writes = false; }));
      return size;
    }
    size_t Read(MutableBytes into) override {
      const size_t count = TakeBytes(unread, into);
      if (!unread.empty() || std::exchange(reads, true)) return count;
      owner.Watch(other, connection.stream->read(in, 1, sizeof in).then([this](size_t size) {
        unread = {in, size};
        reads = false;
      }));
      return count;
    }

    ThreadHost& owner;
    const int other;
    BulkConnection connection;
    bool reads = false, writes = false;
    ConstBytes unread;
    std::byte in[64 << 10], out[64 << 10];
  };

  kj::Promise<void> Adopt(int other, kj::Promise<BulkConnection> opening) {
    return opening.then([this, other](BulkConnection&& connection) {
      if (!connection.peer_may_be_node) return;
      pipes_[other].Add(streams_.emplace_back(*this, other, kj::mv(connection)));
      piped_.push_back(other);
      thread_.Unpark();
    });
  }
  void Watch(int other, kj::Promise<void> work) {
    tasks_.add(work.then([this] { thread_.Unpark(); },
                         [this, other](kj::Exception&& e) { Break(other, Words(e)); }));
  }
  void Break(int other, const std::string& why) {
    wait_limit = absl::InfiniteDuration();  // The team starts again, however long that takes.
    if (!std::exchange(broken_, true)) TellNode(RankReport::kBroken, Broken(other, why));
  }
  Task<void> Tick() {
    while (true) {
      auto pause = host_.timer().afterDelay(50 * kj::MILLISECONDS);
      co_await pause;
      thread_.Unpark();
      for (StreamPipe& one : streams_) {
        if (IsStalled(host_, *one.connection.socket)) Break(one.other, kStalledPipe);
      }
    }
  }

  Host& host_ = thread_.host();
  std::list<StreamPipe> streams_;
  std::map<int, Connections> pipes_;
  std::vector<int> piped_;
  std::optional<uint64_t> saved_step_;
  bool broken_ = false;
  Tasks tasks_{host_.log(), "rank task failed"};
};

}  // namespace

std::unique_ptr<RankKeeper> KeepRankThread(BlockingThread& thread, const RankSetup& setup,
                                           Welcome welcome) {
  return std::make_unique<ThreadHost>(thread, setup, std::move(welcome));
}

}  // namespace troupe
