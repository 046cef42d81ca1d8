// Part of Swim: handles rumours about members and about this node.
#include "absl/strings/str_cat.h"
#include "troupe/membership/gossip/swim.h"

namespace troupe {

Swim::Accused Swim::TakeIn(SwimTurn& turn, const Member& rumour, Heard heard) {
  if (rumour.id.name == view_.self.id.name) return TakeInAboutSelf(turn, rumour);
  const Merged merged = view_.Merge(turn.now, rumour);
  Act(turn, merged, rumour, heard);
  // The sender suspects a member that this node knows to be dead. So the sender has missed the
  // rumour of the member's death: send that rumour again.
  const bool known = merged.record != nullptr && merged.record->state == MemberState::kDead;
  const bool missed = known && rumour.state == MemberState::kSuspect;
  if (missed && !gossip_.rumours().Holds(rumour.id.name))
    gossip_.rumours().Add(RumourOf(merged.record->ToMember()));
  return Accused::kNo;
}

// Acts on a change that a rumour has made to the member list: tells the owner, passes the rumour
// on, and ends probes that are no longer needed.
void Swim::Act(SwimTurn& turn, const Merged& merged, const Member& rumour, Heard heard) {
  using Kind = SwimNotice::Kind;
  if (merged.change == Change::kNothing) return;
  if (merged.change == Change::kImplausible) {
    ++counters_.implausible;
    return;
  }
  const Member member = merged.record->ToMember();
  const std::string& name = member.id.name;
  switch (merged.change) {
    case Change::kNothing:
    case Change::kImplausible:
      return;
    case Change::kConflict:
      turn.Notify(Kind::kConflict, rumour);
      return;  // Other nodes are not told that two processes claim one name.
    case Change::kConfirmed:
      gossip_.rumours().Add(Accusation(member, MemberState::kSuspect, rumour.accuser));
      return BuryExpired(turn);
    case Change::kJoined:
      turn.Notify(Kind::kJoined, member);
      break;
    case Change::kReplaced:
      prober_.EndProbesOf(name);
      turn.Notify(Kind::kReplaced, member).previous = merged.previous;
      break;
    case Change::kRenewed:
      break;
    case Change::kRefuted:
      turn.Notify(Kind::kRefuted, member);
      break;
    case Change::kUpdated:
      turn.Notify(Kind::kUpdated, member);
      break;
    case Change::kMapVersion:
      turn.Notify(Kind::kMapVersion, member);
      // An exchange of views brings too many new map versions to pass all of them on.
      if (heard != Heard::kAsRumour) return;
      break;
    case Change::kSuspected:
      turn.Notify(Kind::kSuspected, member);
      // An earlier fault has slowed this node's probes, and few others could confirm in its place.
      if (rumour.accuser != view_.self.id.name && prober_.health() > 0 &&
          std::cmp_less_equal(view_.members().here(), options_.indirect_checks + 1))
        prober_.ProbeOnEvidence(turn, name, member.id.nonce);
      break;
    case Change::kDied:
    case Change::kLeft:
      prober_.EndProbesOf(name);
      turn.Notify(merged.change == Change::kDied ? Kind::kDied : Kind::kLeft, member).accusers =
          merged.accusers;
      break;
  }
  if (heard != Heard::kOnArrival) gossip_.rumours().Add(RumourOf(member));
}

void Swim::BuryExpired(SwimTurn& turn) {
  for (const std::string& name : view_.members().Expired(turn.now)) {
    TakeIn(turn, Accusation(view_.members().Find(name)->ToMember(), MemberState::kDead,
                            view_.self.id.name));
  }
}

// ---- Rumours about this node.

Swim::Accused Swim::TakeInAboutSelf(SwimTurn& turn, const Member& rumour) {
  if (rumour.id.nonce != view_.self.id.nonce) {
    TakeInAboutName(turn, rumour);
    return Accused::kNo;
  }
  bool ill = rumour.state != MemberState::kAlive;
  Accused accused = ill ? Accused::kYes : Accused::kNo;
  if (view_.self.state == MemberState::kLeft || view_.superseded) return accused;
  // This node has refuted the rumour already. The next Ack repeats the refutation.
  if (RankOf(rumour) < RankOf(view_.self)) return accused;
  // This node never had such a high boot number or incarnation, so the rumour cannot be true.
  if (rumour.id.boot > view_.self.id.boot ||
      rumour.incarnation - view_.self.incarnation > kIncarnationLeapMax) {
    ++counters_.implausible;
    return Accused::kNo;
  }
  if (!ill && RankOf(rumour) == RankOf(view_.self) && SameContent(rumour, view_.self))
    return accused;
  view_.self.incarnation = rumour.incarnation + 1;
  ++counters_.refutations;
  if (ill) {
    prober_.DoubtOwnHealth();  // Perhaps this node's network is at fault.
    turn.Notify(SwimNotice::Kind::kAccused, rumour);
  }
  gossip_.Announce();
  return accused;
}

// Handles a rumour about another process that has or had this node's name.
void Swim::TakeInAboutName(SwimTurn& turn, const Member& rumour) {
  if (view_.superseded) return;
  bool above = rumour.id.boot > view_.self.id.boot;
  if (above && view_.self.id.boot != 0) {
    view_.superseded = true;
    gossip_.rumours().Remove(view_.self.id.name);
    turn.Notify(SwimNotice::Kind::kSuperseded, rumour);
    return;
  }
  if ((above || rumour.id.boot == view_.self.id.boot) && name_holder_ != rumour.id.nonce) {
    name_holder_ = rumour.id.nonce;
    turn.Notify(SwimNotice::Kind::kNameHeld, rumour);
  }
  if (turn.now < announce_again_) return;
  announce_again_ =
      turn.now + (rumour.IsHere() ? options_.push_pull_interval : options_.probe_interval);
  // The rumour gives this node's name to another process. Answer by gossiping that this process is
  // alive. The sender may never have heard of this process, or may have ignored it while the other
  // process was still running.
  gossip_.Announce();
}

// ---- Which senders are accepted.

bool Swim::Admits(SwimTurn& turn, const GossipHeader& header, std::string_view from,
                  bool meant_for_us) {
  Member stranger;
  stranger.id = header.sender;
  if (!header.Readable()) {
    SwimNotice& notice = turn.Notify(SwimNotice::Kind::kWrongVersion, stranger);
    notice.address = std::string(from);
    notice.detail = absl::StrCat("it sends gossip version ", header.version,
                                 ", but this node knows only ", kGossipVersion);
    return false;
  }
  if (header.cluster == view_.cluster || header.cluster.IsZero()) return true;
  if (!view_.cluster.IsZero()) {
    ++counters_.wrong_cluster;
    SwimNotice& notice = turn.Notify(SwimNotice::Kind::kWrongCluster, stranger);
    notice.address = std::string(from);
    notice.detail = absl::StrCat("is of cluster ", header.cluster.ToString(), ", we are of ",
                                 view_.cluster.ToString());
    return false;
  }
  // This node knows no cluster yet. Take over a cluster id only from nodes that this node knows or
  // that know this node. A packet from any other node may be meant for a node that had this address
  // before.
  if (!meant_for_us) {
    ++counters_.wrong_cluster;
    return false;
  }
  view_.cluster = header.cluster;
  turn.Notify(SwimNotice::Kind::kClusterLearned, stranger);
  return true;
}

}  // namespace troupe
