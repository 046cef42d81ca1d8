#include "troupe/membership/gossip/gossip_sender.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// How many rumours may wait to be sent. Even if many nodes fail at once, far fewer rumours wait.
constexpr size_t kRumoursMax = 4096;

}  // namespace

GossipSender::GossipSender(const SwimOptions& options, const ClusterView& view, Random& random,
                           absl::Time now)
    : options_(options), view_(view), random_(random), rumours_(kRumoursMax), next_round_(now) {}

void GossipSender::Send(SwimTurn& turn, const std::string& to, const MemberId& receiver,
                        GossipBody body, std::vector<Member> first) {
  GossipDatagram datagram{view_.Header(), std::move(body), std::move(first)};
  for (Member& fact : FactsFor(receiver)) datagram.updates.push_back(std::move(fact));
  size_t used = EncodedBytes(datagram.header, datagram.body);
  std::erase_if(datagram.updates, [&](const Member& update) {
    if (used + EncodedBytes(update) > options_.datagram_bytes_max) return true;
    used += EncodedBytes(update);
    return false;
  });
  // A rumour is sent only a few times, and a sending to a member that may be dead does not count.
  // Otherwise, after many members have died at once, the living ones might never hear it.
  const MemberRecord* record = view_.members().Find(receiver.name);
  const bool counts = record == nullptr || record->state == MemberState::kAlive;
  for (Member& rumour :
       rumours_.Take(options_.datagram_bytes_max - used, SendsMax(), receiver.name, counts)) {
    datagram.updates.push_back(std::move(rumour));
  }
  turn.actions.datagrams.push_back({to, Encode(datagram)});
}

// Returns what the receiver of a datagram must know at once: that this node suspects the receiver
// or believes that it is dead, or that another process now has the receiver's name.
std::vector<Member> GossipSender::FactsFor(const MemberId& receiver) const {
  const MemberRecord* record = view_.members().Find(receiver.name);
  if (record == nullptr) return {};
  bool itself = record->id().nonce == receiver.nonce;
  if (itself && record->state == MemberState::kAlive) return {};
  if (itself && record->state == MemberState::kLeft) return {};
  return {RumourOf(record->ToMember())};
}

void GossipSender::Announce() {
  if (!view_.superseded) rumours_.Add(RumourOf(view_.self));
}

// ---- Rounds of gossip.

absl::Time GossipSender::NextDeadline() const {
  const bool waiting = !rumours_.empty() && !view_.members().records().empty();
  return waiting ? next_round_ : absl::InfiniteFuture();
}

void GossipSender::OnTimer(SwimTurn& turn) {
  if (next_round_ > turn.now || rumours_.empty()) return;
  next_round_ = turn.now + options_.gossip_interval;
  const std::vector<const MemberRecord*> targets =
      GoesToAll() ? AllTargets(turn) : SomeTargets(turn);
  // There is no member to send the rumours to, so drop them. Members that join later get this
  // node's whole list of members anyway (push/pull).
  if (targets.empty()) return rumours_.Clear();
  for (const MemberRecord* target : targets) {
    if (rumours_.empty()) return;
    Send(turn, target->description->gossip_address, target->id(), GossipOnly{});
  }
}

bool GossipSender::GoesToAll() const {
  return view_.members().cluster_size() <= 2 * static_cast<size_t>(options_.gossip_fanout) + 2;
}

int GossipSender::SendsMax() const {
  return RetransmitLimit(options_.retransmit_mult, view_.members().cluster_size(),
                         GoesToAll() ? GossipReach::kExhaustive : GossipReach::kSampled);
}

// Returns true if gossip goes to this member: if the member is alive or suspect, or was declared
// dead recently. A member that is alive after all then learns that it was declared dead, and
// refutes that.
bool GossipSender::IsTarget(const SwimTurn& turn, const MemberRecord& record) const {
  bool still_told = record.state == MemberState::kDead &&
                    turn.now - record.rare->since <= options_.gossip_to_dead;
  return !record.description->gossip_address.empty() && (record.IsHere() || still_told);
}

std::vector<const MemberRecord*> GossipSender::AllTargets(const SwimTurn& turn) {
  std::vector<const MemberRecord*> targets;
  for (const MemberRecord& record : view_.members().records()) {
    if (IsTarget(turn, record)) targets.push_back(&record);
  }
  random_.Shuffle(targets);
  return targets;
}

// Draws members at random instead of listing all, so that a round of gossip costs the same in a
// cluster of any size.
std::vector<const MemberRecord*> GossipSender::SomeTargets(const SwimTurn& turn) {
  std::vector<const MemberRecord*> targets;
  const size_t fanout = static_cast<size_t>(options_.gossip_fanout);
  for (size_t draws = 0; draws < 32 * fanout && targets.size() < fanout; ++draws) {
    const MemberRecord* record = view_.Draw();
    if (record == nullptr || !IsTarget(turn, *record)) continue;
    bool drawn = std::find(targets.begin(), targets.end(), record) != targets.end();
    if (!drawn) targets.push_back(record);
  }
  return targets.empty() ? AllTargets(turn) : targets;
}

}  // namespace troupe
