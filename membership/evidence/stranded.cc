#include "troupe/membership/evidence/stranded.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

constexpr absl::Duration kStrandedTick = absl::Milliseconds(100);
// How often a node repeats the rumour that it is no longer stranded. In a large cluster, a rumour
// may miss a voter, which would then count this node as gone until their next exchange of views.
constexpr int kRescueRepeats = 2;

// Returns true if an operator has stopped so many voters that the others are no majority.
bool MostVotersWereStopped(const ClusterState& map) {
  const size_t stopped = std::ranges::count_if(map.voters, [&](const VoterId& voter) {
    const NodeEntry* node = map.FindNode(voter.node);
    return node != nullptr && node->will_return;
  });
  return 2 * stopped >= map.voters.size();
}

}  // namespace

Stranded::Stranded(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
                   RegisterShell& shell, EvidenceShell& evidence)
    : self_(self),
      links_(links),
      gossip_(gossip),
      maps_(maps),
      shell_(shell),
      evidence_(evidence),
      alarm_(self.host, [this] { Tick(); }),
      tasks_(self.log(), "asking for a majority failed") {}

void Stranded::Tick() {
  const absl::Time now = self_.Now();
  const absl::Duration ran = std::min(now - ticked_, 2 * kStrandedTick);
  ticked_ = now;
  alarm_.Set(now + kStrandedTick);
  const auto since = shell_.unanswered_since();
  const bool answered = !since || since != unanswered_since_;
  unanswered_ = answered ? absl::ZeroDuration() : unanswered_ + ran;
  unanswered_since_ = since;
  const bool member = self_.boot != 0 && maps_.map() != nullptr && !self_.leaving;
  if (repeats_ > 0) {
    --repeats_;
    gossip_.SayStranded(said_);
  }
  Say(member && (unanswered_ >= self_.options.times.answer || (said_ && !answered)));
  if (said_ || (member && MayBeCutOff())) Ask();
}

// Returns true if this node should test whether the voters answer it, because it may have no
// command of its own by which it would notice a network partition. Any node tests that if it has
// missed a cluster map.
//
// A voter also tests it while another voter is suspected or stranded. If both are on the smaller
// side of a partition, it would otherwise find out only after it has become the coordinator. A
// voter that nobody can dial does not, because the others would yield to its proposals, and so stay
// stranded (P2.7).
bool Stranded::MayBeCutOff() const {
  const std::vector<VoterId>& voters = maps_.map()->voters;
  const bool watches = std::ranges::binary_search(voters, self_.voter()) && links_.IsDialed();
  return std::ranges::any_of(voters, [&](const VoterId& voter) {
    const auto other = gossip_.swim().Find(voter.node);
    if (!other || !other->IsHere()) return false;
    const NodeEntry* node = maps_.map()->FindNode(voter.node);
    const bool in_trouble = node != nullptr && node->state == NodeState::kUp &&
                            (other->state == MemberState::kSuspect || SaysStranded(*other));
    return other->map_version > maps_.version() || (watches && in_trouble);
  });
}

void Stranded::Say(bool stranded) {
  if (std::exchange(said_, stranded) == stranded) return;
  if (stranded && MostVotersWereStopped(*maps_.map())) {
    self_.log().Info("most voters were stopped: the cluster goes on when they are back");
  } else if (stranded) {
    self_.log().Warning(
        "no majority of the voters answers this node: they may be down, too busy, or cut off");
  } else {
    self_.log().Info("a majority of the voters answers again");
  }
  evidence_.SetStranded(stranded);
  repeats_ = stranded ? 0 : kRescueRepeats;
  gossip_.SayStranded(said_);
}

// Sends the voters a request that changes nothing. Its answer tells this node that it can reach a
// majority of the voters again, even if it has no real command to send.
void Stranded::Ask() {
  if (std::exchange(asking_, true)) return;
  auto asked = shell_.Execute(std::nullopt, self_.options.times.answer).ignoreResult();
  tasks_.add(asked.attach(kj::defer([this] { asking_ = false; })));
}

}  // namespace troupe
