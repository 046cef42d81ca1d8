#include "troupe/membership/evidence/coordination.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/plan.h"

namespace troupe {
namespace {

// How long to wait after a new map before looking for missing replicas of shards, because maps
// change in bursts.
constexpr absl::Duration kRepairDelay = absl::Milliseconds(20);
// How often to look again for missing replicas of shards, and to retry refused commands.
constexpr absl::Duration kRepairAgain = absl::Milliseconds(500);
constexpr size_t kRepairsAtOnce = 256;
// How many replicas a node may receive or send at once. Copying data slows down calls.
constexpr size_t kReplicasMovedAtOnce = 4;
// The pause before the first replica moves for balance. Nodes often start together, and the plan
// changes with each one that joins.
constexpr absl::Duration kMoreNodesMayJoin = absl::Seconds(1);
// Each later pause is this many times as long as the previous step has taken.
constexpr int kBalancePauses = 8;
// How long to wait before reducing the number of voters, if a voter is marked down but seems alive,
// and so may be back soon (P2.6).
constexpr absl::Duration kVoterMayReturn = absl::Seconds(5);
// How long to wait before reducing the number of voters while a node drains. If all nodes are told
// to end, their signals arrive at slightly different times, and the last node must not become the
// only voter meanwhile (P2.13).
constexpr absl::Duration kOthersMayDrain = absl::Milliseconds(500);

}  // namespace

Coordination::Coordination(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
                           RegisterShell& shell, EvidenceShell& evidence)
    : self_(self),
      links_(links),
      maps_(maps),
      shell_(shell),
      evidence_(evidence),
      voters_(self, gossip, maps, evidence),
      absences_(self, gossip),
      alarm_(self.host, [this] { Repair(); }),
      tasks_(self.log(), "membership task failed") {}

// ---- Who the coordinator is

void Coordination::OnNewMap() {
  UpdateOrder();
  RepairSoon();
}

void Coordination::UpdateOrder() {
  if (maps_.map() == nullptr) return;
  shell_.SetOrder(CoordinatorOrder(*maps_.map(), voters_.Views()));
  const std::string name = CoordinatorName();
  if (name == logged_coordinator_) return;
  logged_coordinator_ = name;
  self_.log().Info("coordinator is now", {{"name", name}});
  evidence_.OnNewOrder();
  RepairSoon();
}

void Coordination::Look() {
  UpdateOrder();
  voters_.Look();
}

std::string Coordination::CoordinatorName() const {
  return shell_.order().empty() ? "" : shell_.order().front().node;
}

// The coordinator acts only while it sees a majority of the voters. Without a majority, no change
// of the map takes effect now. But a command that is proposed now could take effect later, when the
// voters are back, and mark down nodes that were never dead.
bool Coordination::Coordinates() {
  UpdateOrder();
  return shell_.IsFirst() && !self_.leaving && voters_.IsMajority();
}

// Checks both the links and gossip. The links are the first to show a killed process, and gossip is
// the first to show a machine without power.
bool Coordination::Reaches(const VoterId& voter) const {
  const NodeEntry* node = maps_.map()->FindNode(voter.node);
  if (node == nullptr || !voters_.SeesAlive(voter)) return false;
  return voter == self_.voter() || links_.HasLinkOf(voter.node, node->nonce);
}

// ---- What the coordinator does

void Coordination::RepairSoon() { alarm_.SetNoLaterThan(self_.Now() + kRepairDelay); }

void Coordination::Repair() {
  if (maps_.map() == nullptr) return;
  alarm_.SetNoLaterThan(self_.Now() + kRepairAgain);
  AskForLearners();
  absences_.Look(*maps_.map());
  if (!Coordinates()) return;
  std::vector<Command> plan = PlanRepairs(*maps_.map(), kRepairsAtOnce);
  KeepLiveVoters(plan);
  absences_.EndGraces(*maps_.map(), plan);
  if (VotersAreWhole(*maps_.map())) {
    if (auto step = absences_.Plan(*maps_.map())) plan.push_back(*std::move(step));
  }
  Balance balance = PlanBalance(*maps_.map(), kReplicasMovedAtOnce);
  LogBalance(balance);
  if (!balancing_) balanced_ = next_balance_ = absl::InfiniteFuture();
  if (!balance.commands.empty() && TakeTurnToBalance())
    std::move(balance.commands.begin(), balance.commands.end(), std::back_inserter(plan));
  shell_.Propose(std::move(plan));
}

// No call waits for balancing, so it pauses after each step. A busy cluster takes longer for a
// step, and so gets longer pauses, up to kRepairAgain.
bool Coordination::TakeTurnToBalance() {
  const absl::Time now = self_.Now();
  const absl::Duration pause =
      balanced_ > now ? kMoreNodesMayJoin
                      : std::min(kBalancePauses * (now - balanced_ - kRepairDelay), kRepairAgain);
  next_balance_ = std::min(next_balance_, now + pause);
  if (now < next_balance_) {
    alarm_.SetNoLaterThan(next_balance_);
    return false;
  }
  balanced_ = now;
  next_balance_ = absl::InfiniteFuture();
  return true;
}

// Corrects or delays a planned change of the voters. The plan knows only the map, which does not
// say whether a voter that is marked down still lives. Such a voter is kept in place of one to
// which this node has no link, and gets time to come back before the voters are reduced.
void Coordination::KeepLiveVoters(std::vector<Command>& plan) {
  const absl::Time since =
      std::min(std::exchange(voters_kept_since_, absl::InfiniteFuture()), self_.Now());
  auto* change = plan.empty() ? nullptr : std::get_if<SetPendingVoters>(&plan.front());
  if (change == nullptr) return;
  AvoidOwnSlowDisk(*change);
  const auto may_return = [this](const VoterId& voter) {
    const NodeEntry* node = maps_.map()->FindNode(voter.node);
    return node != nullptr && node->state == NodeState::kDown && voters_.SeesAlive(voter);
  };
  const auto unlinked = [this](const VoterId& voter) {
    return voter.node != self_.name() && links_.PeerOf(voter.node) == nullptr;
  };
  auto& [from, to] = *change;
  for (const VoterId& voter : from) {
    if (!may_return(voter) || unlinked(voter) || std::ranges::count(to, voter) > 0) continue;
    // A new process of that name may have lost the disk, and the vote with it.
    if (!voters_.ViewOf(voter).joined) continue;
    if (const auto worse = std::ranges::find_if(to, unlinked); worse != to.end()) *worse = voter;
  }
  std::ranges::sort(to);
  absl::Duration wait;
  if (to.size() < from.size()) {
    wait = WaitForDrainingNodes();
    if (std::ranges::any_of(from, may_return)) wait = std::max(wait, kVoterMayReturn);
  }
  if (wait > absl::ZeroDuration()) voters_kept_since_ = since;
  const bool waits = self_.Now() < since + wait;
  if (waits) alarm_.SetNoLaterThan(since + wait);
  if (waits || to == from) plan.erase(plan.begin());
}

// Returns how long to wait for draining nodes before the voters are reduced. If a draining process
// has ended, as after a stop of all nodes, the wait lasts until its node joins again or is marked
// down.
absl::Duration Coordination::WaitForDrainingNodes() const {
  absl::Duration wait;
  for (const NodeEntry& node : maps_.map()->nodes) {
    if (node.state != NodeState::kDraining) continue;
    if (!Reaches(VoterOf(node))) return absl::InfiniteDuration();
    wait = kOthersMayDrain;
  }
  return wait;
}

// If only one voter is to remain, the plan chooses the first, which is this coordinator. If its
// disk is slow, every later map would wait for that disk, so this function chooses another voter.
void Coordination::AvoidOwnSlowDisk(SetPendingVoters& change) const {
  auto& [from, to] = change;
  if (to != std::vector{self_.voter()} || shell_.voter().IsPrompt()) return;
  for (const VoterId& voter : from) {
    const NodeEntry* node = maps_.map()->FindNode(voter.node);
    const bool up = node != nullptr && node->state == NodeState::kUp && VoterOf(*node) == voter;
    if (up && links_.PeerOf(voter.node) != nullptr) to = {voter};
  }
}

// Looks at the shards whose primary is on this node. If this node cannot reach enough replicas of
// such a shard, asks the coordinator for new replicas (learners) on nodes that this node can reach.
void Coordination::AskForLearners() {
  if (self_.boot == 0) return;
  const auto reaches = [this](const NodeEntry& node) {
    const Introduction* peer = links_.PeerOf(node.name);
    return peer != nullptr && peer->nonce == node.nonce;
  };
  for (Command& command : PlanReachableLearners(*maps_.map(), self_.boot, reaches)) {
    tasks_.add(shell_.Execute(std::move(command), kRepairAgain).ignoreResult());
  }
}

void Coordination::LogBalance(const Balance& balance) {
  const bool moves = !balance.under_way.empty() || !balance.commands.empty();
  if (moves == std::exchange(balancing_, moves)) return;
  if (moves) self_.log().Info("replicas of shards move, so that each node has its share of them");
  if (!moves) self_.log().Info("each node has its share of the replicas");
}

}  // namespace troupe
