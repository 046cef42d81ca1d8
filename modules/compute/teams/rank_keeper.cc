#include "troupe/compute/teams/rank_keeper.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/teams/rank_process.h"
#include "troupe/compute/teams/rank_run.h"
#include "troupe/compute/teams/saved_parts.h"
#include "troupe/compute/teams/thread_host.h"
#include "troupe/runtime/usable_cores.h"

namespace troupe {
namespace {

Welcome WelcomeOf(const RankSetup& setup) {
  const TeamState& team = *setup.team;
  Welcome welcome{{static_cast<int>(setup.rank),
                   static_cast<int>(team.epoch),
                   {},
                   team.saved_step(),
                   team.options.wait_limit,
                   team.rehearses()}};
  if (team.rehearsed.contains(setup.rank)) welcome.place.rehearsed = team.rehearsed.at(setup.rank);
  for (size_t rank = 0; rank < team.node_of_rank.size(); ++rank) {
    welcome.place.nodes.push_back(team.NodeOf(rank).name);
  }
  welcome.may_differ = team.options.may_differ;
  welcome.save_dir = team.options.save_dir;
  welcome.team = setup.name;
  welcome.function = setup.function;
  welcome.arguments = team.options.arguments;
  welcome.node_address = setup.node.client.nodes.at(0);
  welcome.node_boot = team.NodeOf(setup.rank).boot;
  welcome.cluster = setup.node.client.cluster_name;
  return welcome;
}

// Returns true if the rank's machine has more ranks than cores.
bool IsCrowded(const RankSetup& setup) {
  const TeamState& team = *setup.team;
  const std::string machine = team.NodeOf(setup.rank).machine();
  const auto is_here = [&](uint16_t node) { return team.nodes[node].machine() == machine; };
  return std::cmp_greater(std::ranges::count_if(team.node_of_rank, is_here), UsableCores());
}

}  // namespace

void RankKeeper::Post(std::function<void(RankEvents&, uint32_t)> event) {
  setup_.node.loop.Post([events = setup_.events, rank = setup_.rank, event = std::move(event)] {
    if (const auto alive = events.lock()) event(*alive, rank);
  });
}

void RankKeeper::TellNode(RankReport report, const std::string& text) {
  const std::string why = WithRank(text.substr(0, kFailureTextBytesMax / 2));
  if (report == RankReport::kWarning) {
    return thread_.host().log().Warning("a rank waits for a long time", {{"what", why}});
  }
  Post([report, text, why](RankEvents& to, uint32_t rank) {
    if (report == RankReport::kFinished) return to.OnFinished(rank, text, 0);
    if (report == RankReport::kUsesCheckpoints) return to.OnUsesCheckpoints();
    if (report == RankReport::kUsesOutput) return to.OnUsesOutput();
    if (report == RankReport::kRehearses) return to.OnRehearses(rank, text);
    report == RankReport::kInterrupted ? to.OnInterrupted(why) : to.OnFailed(why, 1);
  });
}

std::string RankKeeper::WithRank(const std::string& error) const {
  return absl::StrCat(welcome_.place.NameOf(setup_.rank), ": ", error);
}

SharedBytes RankKeeper::Load() {
  return FetchPart(thread_, blobs(), *setup_.team, setup_.rank, [this](std::string why) {
    Post([why](RankEvents& to, uint32_t) { to.OnPartMissing(why); });
  });
}

RankThread::RankThread(Machine& machine, RankSetup setup) {
  Welcome welcome = WelcomeOf(setup);
  ThreadOptions options{absl::StrCat("rank-", setup.rank)};
  // Many ranks would starve the node's heartbeats. A process inherits the priority.
  if (IsCrowded(setup)) options.priority = ThreadOptions::Priority::kLow;
  thread_ = machine.StartThread(options, [slot = keeper_, welcome = std::move(welcome),
                                          setup = std::move(setup)](BlockingThread& thread) {
    const auto keep = setup.code.command.empty() ? KeepRankThread : KeepRankProcess;
    const std::unique_ptr<RankKeeper> keeper = keep(thread, setup, welcome);
    *slot = keeper.get();
    if (const auto error = ErrorOfRank([&] { keeper->Run(); })) {
      keeper->TellNode(error->first, error->second);
    }
    // The other ranks of the machine may still need its PMI server.
    while (true) thread.Park();
  });
}

void RankThread::OnFenced(std::string bytes) {
  thread_->inbox()->Post(
      [keeper = keeper_, bytes = std::move(bytes)] { (*keeper)->OnFenced(bytes); });
}

void RankThread::OnStepSaved(uint64_t step) {
  thread_->inbox()->Post([keeper = keeper_, step] { (*keeper)->OnStepSaved(step); });
}

void RankThread::OnNotice() {
  thread_->inbox()->Post([keeper = keeper_] { (*keeper)->OnNotice(); });
}

}  // namespace troupe
