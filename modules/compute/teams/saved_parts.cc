#include "troupe/compute/teams/saved_parts.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/node/wakeup.h"
#include "troupe/compute/output/publish.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/compute/teams/save_dir.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kLookForLostPartEvery = absl::Milliseconds(250);
// A disk that needs longer than the sum of these for a chore is taken to hang.
constexpr absl::Duration kSaveDirPatience = absl::Minutes(1);
constexpr absl::Duration kSaveDirTimePerByte = absl::Microseconds(1);
// Publishing reads the large files of the output, which may be terabytes.
constexpr absl::Duration kPublishPatience = absl::Hours(24);

Task<Outcome<SharedBytes>> OutcomeOf(Task<SharedBytes> task) {
  auto outcome = co_await Settled(task);
  co_return kj::mv(outcome);
}

void PublishOutputOf(const TeamState& team) {
  const EpochDir dir = OutputOf(team, team.finished_epoch);
  if (!std::filesystem::exists(dir.files())) {
    if (team.epoch != team.finished_epoch) return;  // The node before this one has done it all.
    dir.RequireShared(1);
  }
  if (!team.options.output_dir.empty()) {
    dir.RequireShared(team.options.ranks);
    if (NamesBelow(dir.files()).empty()) {
      dir.RemoveRun();
      Throw(Failed(absl::StrCat("the ranks have written nothing into the output directory ",
                                dir.output,
                                ", so their files were not protected: call MPIX_Enter_output(), or "
                                "write below $TROUPE_OUTPUT")));
    }
  }
  PublishOutput(dir);
}

// The steps go before the copies of files that they need.
void CloseTeam(const TeamState& team, DiskChore& chore) {
  if (team.uses_output) {
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] {
                   try {
                     PublishOutputOf(team);
                   } catch (const std::runtime_error& error) {
                     Throw(Failed(error.what()));
                   }
                 })) {
      chore.note = Words(*e);
      return;
    }
  }
  if (!team.options.save_dir.empty()) SaveDir(team).RemoveAll();
  if (team.uses_output) OutputOf(team, team.finished_epoch).RemoveRun();
}

void DoDiskChore(BlockingThread& thread, Blobs blobs, const TeamState& team, DiskChore& chore) {
  if (chore.phase == TeamPhase::kClosing) return CloseTeam(team, chore);
  const SaveDir dir(team);
  if (chore.phase == TeamPhase::kOpening) {
    dir.Open(chore);
  } else {
    for (const auto& [rank, part] : chore.parts) {
      if (rank == 0) dir.RemoveBefore(part.step);
      dir.Write(rank, part, thread.Wait(blobs.Get(part.blob)));
    }
  }
}

}  // namespace

EpochDir OutputOf(const TeamState& team, uint32_t epoch) {
  const std::string& named = team.options.output_dir;
  std::error_code gone;
  std::string path =
      named.empty() ? std::filesystem::current_path(gone).string() : SharedPath(named);
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return {path, team.options.run, absl::ToUnixMillis(team.began), epoch};
}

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
  const bool publishes = chore.phase == TeamPhase::kClosing && team->uses_output;
  // A disk that hangs gets no second thread. But the output may be on another one.
  if (attempt_ == nullptr || attempt_->done || publishes) {
    absl::Duration limit = publishes ? kPublishPatience : kSaveDirPatience;
    for (const auto& [rank, part] : chore.parts) limit += kSaveDirTimePerByte * part.blob.size;
    auto attempt = std::make_shared<Attempt>(loop_.host.timer());
    attempt->thread = Start(team, std::move(chore), attempt);
    attempt_ = attempt;
    auto ending = attempt->ended.Sleep(limit);
    co_await ending;
  }
  if (!attempt_->done && publishes) {
    co_return DiskChore{TeamPhase::kClosing, {}, "the output directory does not answer"};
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
