// Passes events from links and gossip on to the parts of membership that need them.
#include "absl/strings/str_cat.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/service/membership_impl.h"

namespace troupe {
namespace {

namespace control = wire::control;

}  // namespace

// ---- Links

std::optional<RefusalReason> Membership::Impl::JudgePeer(const Introduction& theirs) {
  if (theirs.role != Role::kNode) return std::nullopt;
  joiner.OnHello(theirs);
  if (theirs.node == self.name()) {
    return RefusalReason{wire::Refusal::Reason::STALE,
                         absl::StrCat("two nodes with one name: ", self.name(),
                                      " is in use by boot ", self.boot, " at ", self.address)};
  }
  const NodeEntry* entry = maps.map() == nullptr ? nullptr : maps.map()->FindNode(theirs.node);
  if (entry != nullptr && entry->nonce != theirs.nonce && theirs.boot != 0 &&
      theirs.boot < entry->boot) {
    return RefusalReason{wire::Refusal::Reason::STALE,
                         absl::StrCat("node ", theirs.node, " is boot ", entry->boot,
                                      " by now; boot ", theirs.boot, " was replaced")};
  }
  return std::nullopt;
}

void Membership::Impl::OnRequest(LinkNumber from, const Introduction& peer, Frame& frame) {
  switch (frame.kind()) {
    case control::KIND_PUSH_PULL:
      return gossip.OnPushPull(from, peer, frame);
    case control::KIND_LINK_PROBE:
      return link_keeper.OnProbe(from, peer, frame);
    case control::KIND_VOTER_REQUEST:
      return shell.OnVoterRequest(from, frame);
    case control::KIND_COMMANDS:
      return shell.OnCommands(from, peer, frame);
    case control::KIND_MAP_NEWS:
      return spread.OnNews(peer, frame);
    case control::KIND_MAP_PULL:
      return spread.OnPull(from, frame);
    case control::KIND_EVIDENCE:
      return evidence.OnReport(peer, frame);
    case control::KIND_FOUNDING:
      return joiner.OnFounding(from, peer, frame);
    case control::KIND_OPERATOR:
      return desk.OnRequest(from, peer, frame);
    case control::KIND_SURVEY:
      return desk.OnSurvey(from, peer, frame);
    default:
      return;  // The sender runs a newer program, with more kinds of messages.
  }
}

void Membership::Impl::OnAnswer(const std::string& node, const Introduction&, Frame& frame) {
  if (frame.kind() == control::KIND_VOTER_REPLY) return shell.OnVoterReply(node, frame);
  if (frame.kind() == control::KIND_COMMAND_REPLIES) return shell.OnCommandReplies(node, frame);
}

void Membership::Impl::OnPeer(const Introduction& peer) {
  evidence.OnPeer(peer);
  links.Hurry(peer.node);  // The peer is alive, so do not wait any longer to dial it.
}

void Membership::Impl::OnTraffic(const Introduction& peer) {
  shell.OnHeard(peer.node);
  gossip.Tell([&](Swim& swim, absl::Time now, SwimActions& actions) {
    swim.OnTraffic(now, peer.node, peer.nonce, actions);
  });
}

void Membership::Impl::OnDialedUp(const std::string& node) {
  spread.OnDialedUp(node);
  link_keeper.OnDialedUp(node);
  joiner.OnNewView();
}

void Membership::Impl::OnLost(const Introduction& peer, LinkEnd end) {
  shell.OnVoterLost(peer.node);
  if (end == LinkEnd::kSilent) link_keeper.OnSilent(peer.node);
  if (const NodeEntry* entry = maps.FindProcess(peer.node, peer.nonce)) {
    evidence.OnLost(peer.node, entry->boot, end);
  }
}

void Membership::Impl::OnDialFailed(const std::string& node, const LinkLoss& loss) {
  if (loss.refused && *loss.refused != wire::Refusal::Reason::WRONG_TARGET) {
    strangers.OnRefusal(node, loss.detail);
    if (*loss.refused == wire::Refusal::Reason::GENERATION) announcer.OnOutdated(loss.detail);
  }
  const bool lasting = link_keeper.OnDialFailed(node, loss.dial);
  const auto member = gossip.swim().Find(node);
  const NodeEntry* entry = member ? maps.FindProcess(node, member->id.nonce) : nullptr;
  if (entry == nullptr) return;
  if (loss.dial == DialOutcome::kRefused) evidence.OnRefused(node, entry->boot);
  if (lasting) evidence.OnUnlinked(node, entry->boot);
}

// ---- Links of the workers

void Membership::Impl::OnEvidence(const std::string& node, Boot boot, Evidence seen) {
  switch (seen) {
    case Evidence::kClosed:
      return evidence.OnLost(node, boot, LinkEnd::kClosed);
    case Evidence::kReset:
      return evidence.OnLost(node, boot, LinkEnd::kReset);
    case Evidence::kSilent:
      link_keeper.OnSilent(node);
      return evidence.OnLost(node, boot, LinkEnd::kSilent);
    case Evidence::kRefused:
      return evidence.OnRefused(node, boot);
    case Evidence::kUnreachable:
    case Evidence::kUnheard:
      return evidence.OnUnreachable(node, boot);
    case Evidence::kVanished:
      return evidence.OnVanished(node, boot);
  }
}

void Membership::Impl::OnTraffic(const std::string& node, Boot boot) {
  const NodeEntry* entry = maps.map() == nullptr ? nullptr : maps.map()->FindNode(node);
  if (entry == nullptr || entry->boot != boot) return;
  gossip.Tell([&](Swim& swim, absl::Time now, SwimActions& actions) {
    swim.OnTraffic(now, node, entry->nonce, actions);
  });
}

// ---- Gossip

void Membership::Impl::OnNotice(const SwimNotice& notice) {
  using Kind = SwimNotice::Kind;
  const std::string& name = notice.member.id.name;
  switch (notice.kind) {
    case Kind::kJoined:
    case Kind::kReplaced:
    case Kind::kUpdated:
    case Kind::kLeft:
      self.log().Debug("gossip", {{"name", name}, {"state", ToString(notice.member.state)}});
      break;
    case Kind::kSuspected:
      self.log().Info("member suspected", {{"name", name}, {"by", notice.member.accuser}});
      evidence.OnSuspected(name, notice.member.id.nonce);
      break;
    case Kind::kDied: {
      self.log().Warning("member found dead", {{"name", name}, {"boot", notice.member.id.boot}});
      const NodeEntry* entry = maps.FindProcess(name, notice.member.id.nonce);
      if (entry != nullptr) evidence.OnDied(name, entry->boot);
      break;
    }
    case Kind::kRefused: {
      const NodeEntry* entry = maps.FindProcess(name, notice.member.id.nonce);
      if (entry != nullptr && notice.detail == "udp") evidence.OnRefused(name, entry->boot);
      return;
    }
    case Kind::kClusterLearned:
      self.cluster = gossip.swim().cluster();
      break;
    case Kind::kLeaveDone:
      return leaving.OnGossipLeft();
    case Kind::kConflict:
    case Kind::kNameHeld:
      // Two processes seem to use the same node name. Warn only if this node is in no cluster yet.
      // Inside a cluster, the voters decide which process keeps the name, and the refused process
      // logs the problem. A warning could also be wrong there, because a restarted node looks like
      // two processes until gossip learns of the restart.
      if (maps.map() == nullptr && self.cluster.IsZero()) {
        strangers.Warn("two nodes have the same name, so they cannot start a cluster", notice);
      }
      return;
    case Kind::kSuperseded:
      return strangers.Warn("another process has this node's name", notice);
    case Kind::kWrongCluster:
      return strangers.Warn("a node of another cluster", notice);
    case Kind::kWrongVersion:
      return strangers.Warn("a node of another protocol version", notice);
    case Kind::kMapVersion:
    case Kind::kRefuted:
    case Kind::kAccused:
    case Kind::kJoinedCluster:
    case Kind::kSeedFailed:
    case Kind::kProbeAnswered:
    case Kind::kProbeFailed:
      break;
    case Kind::kNoDatagrams:
      gossip.OnNoDatagrams(name);
      break;
  }
  if (notice.member.map_version > maps.version() && !name.empty()) {
    spread.Heard(name, notice.member.map_version, MapSpread::Patience::kAMoment);
  }
  if (notice.kind == Kind::kJoined || notice.kind == Kind::kRefuted) {
    evidence.OnAlive(name, notice.member.id.nonce);
  }
  if (auto member = gossip.swim().Find(name); member && name != self.name()) {
    evidence.OnStranded(name, member->id.nonce, Stranded::Says(*member));
  }
  link_keeper.Update();
  coordination.UpdateOrder();
  if (maps.map() == nullptr) joiner.OnNewView();
}

}  // namespace troupe
