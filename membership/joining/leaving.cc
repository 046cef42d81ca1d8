#include "troupe/membership/joining/leaving.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/joining/seen_map.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

// How long this node waits before it asks the voters again to let it leave.
constexpr absl::Duration kTryLeaveAgain = absl::Milliseconds(50);
constexpr absl::Duration kLeaveAskLimit = absl::Seconds(2);
constexpr absl::Duration kGossipLimit = absl::Seconds(2);
constexpr absl::Duration kSayLeavingAgain = absl::Seconds(10);
// If all nodes are told to stop, their signals do not come at quite the same time. None of them
// should be marked down then, so that any majority of them can start the cluster again.
constexpr absl::Duration kOthersMayStop = absl::Milliseconds(300);
// How long a stopping node waits for another node to take its vote. If that takes longer, the vote
// moves after the MarkDown.
constexpr absl::Duration kVoteMoves = absl::Seconds(2);

// Returns true if a new process of a member runs, and is not in the map yet.
bool IsAnyoneJoining(const ClusterState& map, const Swim& swim) {
  return std::ranges::any_of(map.nodes, [&swim](const NodeEntry& node) {
    const auto member = swim.Find(node.name);
    return member && member->id.nonce != node.nonce && member->state == MemberState::kAlive;
  });
}

}  // namespace

Leaving::Leaving(Self& self, GossipShell& gossip, MapStore& maps, RegisterShell& shell,
                 Stranded& stranded, Announcer& announcer, Joiner& joiner,
                 Coordination& coordination, std::string& notice)
    : self_(self),
      gossip_(gossip),
      maps_(maps),
      shell_(shell),
      stranded_(stranded),
      announcer_(announcer),
      joiner_(joiner),
      coordination_(coordination),
      notice_(notice) {}

// Returns true if no other node is left that could take over from this one, or that must learn that
// this one has left.
bool Leaving::IsAlone() const {
  if (announcer_.cast_out()) return true;  // The cluster goes on without this node.
  const ClusterState& map = *maps_.map();
  return std::none_of(map.nodes.begin(), map.nodes.end(), [&](const NodeEntry& other) {
    if (other.name == self_.name() || other.state != NodeState::kUp) return false;
    const auto member = gossip_.swim().Find(other.name);
    return !member || member->id.nonce != other.nonce || member->state != MemberState::kLeft;
  });
}

// Returns true if this node may end without asking the voters: it is no member of the cluster, or
// no other node is left.
bool Leaving::MayEnd() const {
  const NodeEntry* entry = maps_.map() == nullptr ? nullptr : maps_.map()->FindNode(self_.name());
  if (entry == nullptr || entry->boot != self_.boot || entry->state == NodeState::kLeft) {
    return true;
  }
  if (!IsAlone()) return false;
  self_.log().Info("no other node stays: the cluster stops, or waits on the disks");
  return true;
}

bool Leaving::HasLastReplica(Kept kept) const {
  return CountLastReplicas(SeenMap(self_, gossip_.swim(), *maps_.map()), self_.boot, kept) > 0;
}

// Asks the voters again and again, until they let this node leave.
kj::Promise<void> Leaving::LeaveRegister(absl::Time patience) {
  // If the last voters ended now, a node whose join they have just accepted could never leave.
  const SharedMap map = maps_.map();
  if (map != nullptr && map->IsAlive(self_.boot) && self_.Now() < patience && IsAlone() &&
      !announcer_.cast_out() && IsAnyoneJoining(*map, gossip_.swim())) {
    return self_.host.timer().afterDelay(KjWait(kTryLeaveAgain)).then([this, patience] {
      return LeaveRegister(patience);
    });
  }
  if (MayEnd()) return kj::READY_NOW;
  const NodeEntry& entry = *maps_.map()->FindNode(self_.name());
  std::optional<Command> command;
  if (entry.state == NodeState::kUp || entry.stopping()) {
    command = Drain{entry.name, entry.boot};
  } else if (!Votes(*maps_.map(), self_.name()) && !HasLastReplica(Kept::kAnyhow)) {
    command = troupe::Leave{entry.name, entry.boot};
  }
  const std::string waits = Votes(*maps_.map(), self_.name())
                                ? "another voter has to take its place"
                                : "no other node that lives has a replica of some shards";
  kj::Promise<absl::Status> asked = command
                                        ? shell_.Execute(*std::move(command), kLeaveAskLimit)
                                        : kj::Promise<absl::Status>(absl::UnavailableError(waits));
  return asked
      .then([this, patience](absl::Status&& status) {
        if (!status.ok() && self_.Now() >= patience) SayStays(std::string(status.message()));
        return self_.host.timer().afterDelay(KjWait(kTryLeaveAgain));
      })
      .then([this, patience] { return LeaveRegister(patience); });
}

void Leaving::SayStays(const std::string& why) {
  notice_ = absl::StrCat("this node was told to end, but it may not leave yet: ", why,
                         ". It continues to serve; a second signal stops it at once");
  if (self_.Now() < say_stays_again_) return;
  say_stays_again_ = self_.Now() + kSayLeavingAgain;
  self_.log().Warning(notice_);
}

kj::Promise<void> Leaving::LeaveGossip(absl::Duration limit) {
  notice_.clear();
  self_.leaving = true;
  joiner_.StopLooking();
  shell_.StopProposing();
  coordination_.UpdateOrder();
  auto paf = kj::newPromiseAndFulfiller<void>();
  gossip_left_ = kj::mv(paf.fulfiller);
  gossip_.Tell([](Swim& swim, absl::Time now, SwimActions& actions) { swim.Leave(now, actions); });
  return paf.promise.exclusiveJoin(self_.host.timer().afterDelay(KjWait(limit)));
}

void Leaving::OnGossipLeft() {
  if (gossip_left_.get() != nullptr) gossip_left_->fulfill();
}

kj::Promise<void> Leaving::Leave(absl::Duration patience) {
  announcer_.OnLeaving();
  return LeaveRegister(self_.Now() + patience).then([this] { return LeaveGossip(kGossipLimit); });
}

bool Leaving::HandsOverVote() const {
  return Votes(*maps_.map(), self_.name()) && !VotersAreWhole(*maps_.map());
}

// If the deadline passes, this node just ends, and the other nodes treat that like a crash.
Task<void> Leaving::Stop(absl::Duration limit) {
  announcer_.OnLeaving();
  const absl::Time began = self_.Now(), deadline = began + limit;
  while (!self_.leaving && !MayEnd()) {
    const NodeEntry entry = *maps_.map()->FindNode(self_.name());
    const absl::Time now = self_.Now();
    const absl::Duration wait = std::min(HandsOverVote() ? kVoteMoves : kOthersMayStop, limit / 2);
    const bool holds = HasLastReplica(Kept::kInMemory);
    self_.stays_down = !holds;
    std::optional<Command> command;
    if (holds) {
      if (now >= deadline)
        SayStays("no other node that lives has a replica of some memory-only shards");
      if (entry.state == NodeState::kUp) command = Drain{entry.name, entry.boot, true};
    } else if (entry.state == NodeState::kDown) {
      break;
    } else if (now >= deadline || stranded_.now()) {
      co_return;
    } else if (now >= began + wait) {
      command = MarkDown{entry.name, entry.boot, entry.readmissions};
    }
    if (command) {
      auto asked = shell_.Execute(*std::move(command),
                                  std::clamp(deadline - now, kTryLeaveAgain, kLeaveAskLimit));
      const absl::Status done = co_await asked;
      if (done.ok()) continue;
    }
    co_await self_.host.timer().afterDelay(KjWait(kTryLeaveAgain));
  }
  if (!self_.leaving) co_await LeaveGossip(std::min(deadline - self_.Now(), kGossipLimit));
}

}  // namespace troupe
