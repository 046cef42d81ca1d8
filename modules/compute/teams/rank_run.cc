#include "troupe/compute/teams/rank_run.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/node/temporary_error.h"
#include "troupe/compute/teams/saved_parts.h"
#include "troupe/compute/teams/saved_pieces.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

[[noreturn]] void FailRank(const std::string& why) { kj::throwFatalException(Failed(why)); }

}  // namespace

RankThread::RankThread(Machine& machine, RankSetup setup)
    : arrived_(setup.team->node_of_rank.size()) {
  arrived_[setup.rank] = true;
  const ThreadOptions options{absl::StrCat("rank-", setup.rank), ThreadOptions::Priority::kLow};
  thread_ = machine.StartThread(
      options,
      [slot = run_, setup = std::make_unique<RankSetup>(std::move(setup))](BlockingThread& thread) {
        RankRun run(thread, *setup);
        *slot = &run;
        run.Run();
      });
}

// Closes duplicate and invalid connections here, on the compute thread. The rank may compute for a
// long time, and meanwhile these connections would stay open in its inbox.
void RankThread::OnArrival(BulkArrival arrival) {
  if (arrival.to.from >= arrived_.size() || arrived_[arrival.to.from]) return;
  arrived_[arrival.to.from] = true;
  thread_->inbox()->Post([run = run_, arrival = kj::mv(arrival)]() mutable {
    (*run)->messenger.OnArrival(kj::mv(arrival));
  });
}

void RankThread::OnStepSaved(uint64_t step) {
  thread_->inbox()->Post([run = run_, step] { (*run)->OnStepSaved(step); });
}

RankRun::RankRun(BlockingThread& thread, const RankSetup& setup)
    : thread(thread),
      setup(setup),
      messenger(thread, OptionsOfMessenger()),
      collectives(messenger),
      last_step_(setup.team->saved_step()),
      saved_step_(last_step_) {}

RankRun::~RankRun() = default;

template <typename Event>
void RankRun::Report(Event event) {
  setup.node.loop.Post([events = setup.events, event = std::move(event)] {
    if (const auto alive = events.lock()) event(*alive);
  });
}

MessengerOptions RankRun::OptionsOfMessenger() {
  const TeamState& team = *setup.team;
  return {{setup.cluster, BulkAddress::Service::kRank, team.epoch, team.id, setup.rank},
          setup.team,
          setup.poll,
          [this](std::string why) { Report([why](RankEvents& to) { to.OnBroken(why); }); },
          [this](const std::string& error) {
            Report([why = WithRank(error)](RankEvents& to) { to.OnFailed(why, 1); });
          }};
}

std::string RankRun::WithRank(const std::string& error) const {
  return absl::StrCat("rank ", setup.rank, " on node ", setup.team->NodeOf(setup.rank).name, ": ",
                      error.substr(0, kFailureTextBytesMax / 2));
}

void RankRun::Run() {
  const auto error = kj::runCatchingExceptions([this] {
    Rank me(*this);
    setup.function(me);
    messenger.Finish();
  });
  client_ = nullptr;
  KJ_IF_MAYBE (e, error) {
    const bool restart = MayBeTemporary(*e);
    const auto why = WithRank(Words(*e));
    Report(
        [restart, why](RankEvents& to) { restart ? to.OnInterrupted(why) : to.OnFailed(why, 1); });
  } else {
    Report(
        [rank = setup.rank, result = result_](RankEvents& to) { to.OnFinished(rank, result, 0); });
  }
  while (true) thread.Park();
}

void RankRun::Save(uint64_t step, std::initializer_list<Input> data) {
  if (step <= last_step_) {
    FailRank(absl::StrCat("the numbers of saved steps must rise, but Save() got step ", step,
                          " after step ", *last_step_,
                          ": begin with the step that Restore() returns"));
  }
  if (messenger.open_transfers() > 0) {
    FailRank(absl::StrCat("a Request is not complete at Save() of step ", step,
                          ": wait for all requests first"));
  }
  messenger.WaitUntil([this] { return saved_step_ == last_step_; },
                      [this] { return absl::StrCat("all ranks to save step ", *last_step_); });
  last_step_ = step;
  Report([rank = setup.rank, step, balance = messenger.balance(),
          bytes = JoinPieces(data)](RankEvents& to) { to.OnSave(rank, step, balance, bytes); });
}

void RankRun::OnStepSaved(uint64_t step) {
  saved_step_ = step;
  thread.Unpark();
}

std::optional<uint64_t> RankRun::Restore(std::initializer_list<RestoreTarget> data) {
  if (last_step_ != setup.team->saved_step()) {
    FailRank("Restore() was called after Save(): call it at the start of the function");
  }
  if (!last_step_) return std::nullopt;
  const absl::Status split =
      SplitPieces(FetchPart(thread, blobs(), setup.name, *setup.team, setup.rank), data);
  if (!split.ok()) FailRank(std::string(split.message()));
  return last_step_;
}

void RankRun::SetResult(std::string text) {
  if (text.size() > kRankResultBytesMax) {
    FailRank(absl::StrCat("the result of a rank may have ", kRankResultBytesMax,
                          " bytes, but this one has ", text.size(),
                          ": write larger results to a file or a blob"));
  }
  result_ = std::move(text);
}

Client& RankRun::client() {
  if (client_ == nullptr) client_ = std::make_unique<Client>(thread.host(), setup.node.client);
  return *client_;
}

}  // namespace troupe
