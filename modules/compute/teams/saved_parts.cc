#include "troupe/compute/teams/saved_parts.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/node/wakeup.h"
#include "troupe/compute/teams/save_dir.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kLookForLostPartEvery = absl::Milliseconds(250);
// A disk that needs longer than the sum of these for a chore is taken to hang.
constexpr absl::Duration kSaveDirPatience = absl::Minutes(1);
constexpr absl::Duration kSaveDirTimePerByte = absl::Microseconds(1);

Task<Outcome<SharedBytes>> OutcomeOf(Task<SharedBytes> task) {
  auto outcome = co_await Settled(task);
  co_return kj::mv(outcome);
}

void DoDiskChore(BlockingThread& thread, Blobs blobs, const TeamState& team, DiskChore& chore) {
  const SaveDir dir(team);
  if (chore.phase == TeamPhase::kOpening) {
    dir.Open(chore);
  } else if (chore.phase == TeamPhase::kClosing) {
    dir.RemoveAll();
  } else {
    for (const auto& [rank, part] : chore.parts) {
      if (rank == 0) dir.RemoveBefore(part.step);
      dir.Write(rank, part, thread.Wait(blobs.Get(part.blob)));
    }
  }
}

}  // namespace

SharedBytes FetchPart(BlockingThread& thread, Blobs blobs, const TeamState& team, uint32_t rank,
                      const std::function<void(std::string why)>& on_missing) {
  const RankPart& part = team.saved.at(rank);
  const auto data = absl::StrCat("step ", part.step, " of rank ", rank);
  while (true) {
    if (!part.blob) {
      if (auto bytes = SaveDir(team).Read(rank, part)) return *std::move(bytes);
      on_missing(absl::StrCat("the file with ", data, " is damaged"));
    } else if (auto got = thread.Wait(OutcomeOf(blobs.Get(part.blob))); got.ok()) {
      return std::move(got.value());
    } else if (IsBlobLost(got.error())) {
      on_missing(absl::StrCat("no node has the saved step ", part.step, " any more"));
    } else {
      Throw(Overloaded(absl::StrCat(data, " cannot be read: ", Words(got.error()))));
    }
    thread.Wait(thread.host().timer().afterDelay(ToKj(kLookForLostPartEvery)));
  }
}

struct TeamDisk::Attempt {
  explicit Attempt(kj::Timer& timer) : ended(timer) {}
  ~Attempt() noexcept {}

  Wakeup ended;
  kj::Own<ThreadHandle> thread;
  std::optional<DiskChore> done;
  std::string error;
};

Task<DiskChore> TeamDisk::Do(std::shared_ptr<const TeamState> team, DiskChore chore) {
  if (attempt_ == nullptr || attempt_->done) {  // A disk that hangs gets no second thread.
    absl::Duration limit = kSaveDirPatience;
    for (const auto& [rank, part] : chore.parts) limit += kSaveDirTimePerByte * part.blob.size;
    auto attempt = std::make_shared<Attempt>(loop_.host.timer());
    attempt->thread = Start(team, std::move(chore), attempt);
    attempt_ = attempt;
    auto ending = attempt->ended.Sleep(limit);
    co_await ending;
  }
  if (!attempt_->done) attempt_->error = team->options.save_dir + " does not answer";
  if (!attempt_->error.empty()) Throw(Failed(attempt_->error));
  co_return *attempt_->done;
}

kj::Own<ThreadHandle> TeamDisk::Start(std::shared_ptr<const TeamState> team, DiskChore chore,
                                      std::weak_ptr<Attempt> attempt) {
  auto body = [team, chore, attempt, node = loop_.access](BlockingThread& thread) mutable {
    const auto thrown = kj::runCatchingExceptions(
        [&] { DoDiskChore(thread, node.BlobsFor(thread.inbox()), *team, chore); });
    std::string error;
    KJ_IF_MAYBE (e, thrown) error = Words(*e);
    node.loop.Post([attempt, chore, error] {
      if (const auto alive = attempt.lock()) {
        alive->done = chore;
        alive->error = error;
        alive->ended.Wake();
      }
    });
  };
  return loop_.machine.StartThread({"save-dir", ThreadOptions::Priority::kLow}, kj::mv(body));
}

}  // namespace troupe
