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
                   {},
                   team.saved_step(),
                   team.options.wait_limit},
                  {team.secret.hi, team.secret.lo, team.epoch}};
  std::map<std::string, int> first_ranks;
  auto& machines = welcome.place.machines;
  for (size_t rank = 0; rank < team.node_of_rank.size(); ++rank) {
    welcome.place.nodes.push_back(team.NodeOf(rank).name);
    machines.push_back(first_ranks.emplace(team.NodeOf(rank).machine(), rank).first->second);
  }
  welcome.crowded =
      std::cmp_greater(std::ranges::count(machines, machines[setup.rank]), UsableCores());
  welcome.run = team.options.run;
  welcome.origin = team.origin();
  welcome.team = setup.name;
  welcome.function = setup.function;
  welcome.arguments = team.options.arguments;
  welcome.node_address = setup.node.client.nodes.at(0);
  welcome.node_boot = team.NodeOf(setup.rank).boot;
  welcome.cluster = setup.node.client.cluster_name;
  return welcome;
}

uint64_t ProofOfDial(const Welcome::Secret& secret, uint32_t from, uint32_t to) {
  const auto key = DeriveKey(secret, absl::StrCat("dial ", from, " ", to));
  return std::bit_cast<std::array<uint64_t, 4>>(key)[0];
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
    if (report == RankReport::kBroken) return to.OnBroken(why);
    report == RankReport::kInterrupted ? to.OnInterrupted(why) : to.OnFailed(why, 1);
  });
}

std::string RankKeeper::WithRank(const std::string& error) const {
  return absl::StrCat(welcome_.place.NameOf(setup_.rank), ": ", error);
}

kj::Promise<kj::Own<kj::AsyncIoStream>> RankKeeper::Dial(int other) {
  const TeamState& team = *setup_.team;
  const BulkAddress to{setup_.cluster,
                       BulkAddress::Service::kRank,
                       team.epoch,
                       team.id,
                       setup_.rank,
                       static_cast<uint32_t>(other),
                       ProofOfDial(welcome_.secret, setup_.rank, other)};
  return DialPlainBulk(thread_.host(), team.NodeOf(other).address, to)
      .AsPromise()
      .catch_([this, other](kj::Exception&& error) {
        TellNode(RankReport::kBroken, welcome_.place.Broken(other, Words(error)));
        return kj::Promise<kj::Own<kj::AsyncIoStream>>(kj::NEVER_DONE);
      });
}

SharedBytes RankKeeper::Load() {
  return FetchPart(thread_, blobs(), *setup_.team, setup_.rank, [this](std::string why) {
    Post([why](RankEvents& to, uint32_t) { to.OnPartMissing(why); });
  });
}

RankThread::RankThread(Machine& machine, RankSetup setup)
    : arrived_(setup.team->node_of_rank.size()) {
  arrived_[setup.rank] = true;
  Welcome welcome = WelcomeOf(setup);
  secret_ = welcome.secret;
  ThreadOptions options{absl::StrCat("rank-", setup.rank)};
  // Many ranks would starve the node's heartbeats. A process inherits the priority.
  if (welcome.crowded) options.priority = ThreadOptions::Priority::kLow;
  thread_ = machine.StartThread(options, [slot = keeper_, welcome = std::move(welcome),
                                          setup = std::move(setup)](BlockingThread& thread) {
    const auto keep = setup.code.command.empty() ? KeepRankThread : KeepRankProcess;
    const std::unique_ptr<RankKeeper> keeper = keep(thread, setup, welcome);
    *slot = keeper.get();
    if (const auto error = ErrorOfRank([&] { keeper->Run(); })) {
      keeper->TellNode(error->first, error->second);
    }
    // Connections stay open, or others would report them broken before the real error is known.
    while (true) thread.Park();
  });
}

// Closes duplicate and invalid connections here, on the compute thread. The rank may compute for a
// long time, and meanwhile these connections would stay open.
void RankThread::OnArrival(BulkArrival arrival) {
  if (arrival.to.from >= arrived_.size() || arrived_[arrival.to.from]) return;
  if (arrival.to.proof != ProofOfDial(secret_, arrival.to.from, arrival.to.to)) return;
  arrived_[arrival.to.from] = true;
  thread_->inbox()->Post([keeper = keeper_, arrival = kj::mv(arrival)]() mutable {
    (*keeper)->OnArrival(kj::mv(arrival));
  });
}

void RankThread::OnStepSaved(uint64_t step) {
  thread_->inbox()->Post([keeper = keeper_, step] { (*keeper)->OnStepSaved(step); });
}

void RankThread::OnNotice() {
  thread_->inbox()->Post([keeper = keeper_] { (*keeper)->OnNotice(); });
}

}  // namespace troupe
