#include "troupe/compute/teams/thread_host.h"

#include "troupe/compute/ranks/pieces.h"
#include "troupe/compute/teams/rank_run.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

class ThreadHost final : public RankKeeper, public RankHost {
 public:
  using RankKeeper::RankKeeper;
  ~ThreadHost() noexcept override {}

  void Run() override {
    static_cast<RankPlace&>(*this) = welcome_.place;
    saved_step_ = restored_step;
    RankRun run(thread_, *this, welcome_, blobs());
    run.Run(setup_.code.function);
    Report(RankReport::kFinished, run.result);
  }
  void OnStepSaved(uint64_t step) override {
    saved_step_ = step;
    thread_.Unpark();
  }

  void Report(RankReport report, const std::string& text) override { TellNode(report, text); }
  void StorePart(uint64_t step, std::span<const ConstBytes> pieces) override {
    if (thread_.stopped()) throw ThreadStopped();
    std::vector<std::byte> part;
    JoinPieces(pieces, [&](ConstBytes some) { part.insert(part.end(), some.begin(), some.end()); });
    Post([step, bytes = SharedBytes(std::move(part))](RankEvents& to, uint32_t rank) {
      to.OnSave(rank, step, bytes);
    });
  }
  void LoadPart(const std::function<void(ConstBytes)>& use) override { use(Load().bytes()); }
  bool AwaitSaved(uint64_t step, absl::Duration limit) override {
    constexpr absl::Duration kLongestAlarm = absl::Hours(24 * 365);
    bool is_late = false;
    auto alarm = thread_.host().timer().afterDelay(ToKj(std::min(limit, kLongestAlarm)));
    alarm = alarm
                .then([&] {
                  is_late = true;
                  thread_.Unpark();
                })
                .eagerlyEvaluate(nullptr);
    while (saved_step_ != step && !is_late) thread_.Park();
    return saved_step_ == step;
  }

 private:
  std::optional<uint64_t> saved_step_;
};

}  // namespace

std::unique_ptr<RankKeeper> KeepRankThread(BlockingThread& thread, const RankSetup& setup,
                                           Welcome welcome) {
  return std::make_unique<ThreadHost>(thread, setup, std::move(welcome));
}

}  // namespace troupe
