#include "troupe/membership/service/membership_impl.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/voting/map_changes.h"
#include "troupe/rpc/codec.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

bool IsAnyHost(const std::string& address) {
  return address.rfind("0.0.0.0:", 0) == 0 || address.rfind("[::]:", 0) == 0;
}

// `address` is the address that other nodes dial. `bound` is the address of this node's listener.
absl::Status CheckOptions(const MembershipOptions& options, const std::string& address,
                          const std::string& bound) {
  if (absl::Status s = CheckTypes(options.node, options.types); !s.ok()) return s;
  if (options.expect == 0) return absl::InvalidArgumentError("--expect must be at least 1");
  if (options.expect > 1 && !options.joins_only &&
      2 * size_t{options.expect} <= options.seeds.size()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--expect must exceed half the seeds, or two clusters could be founded: "
                     "expected more than ",
                     options.seeds.size() / 2, ", got ", options.expect));
  }
  if (!SocketAddress::Parse(address).ok()) {
    return absl::InvalidArgumentError(absl::StrCat("expected a numeric address to advertise, got ",
                                                   address, "; names are for seeds"));
  }
  if (IsAnyHost(address) && !(options.seeds.empty() && options.expect == 1)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "others cannot dial ", bound, ": give --advertise, or an address in --listen"));
  }
  return absl::OkStatus();
}

namespace control = wire::control;

}  // namespace

Membership::Impl::Impl(Machine& machine, MembershipOptions options, Membership::Watcher& watcher)
    : self(machine, std::move(options)),
      record(self, maps),
      announcer(self, maps, watcher),
      links(self, static_cast<ControlLinks::Watcher&>(*this)),
      clocks(self, links, maps, watcher),
      gossip(self, links, static_cast<GossipShell::Owner&>(*this)),
      shell(self, links, maps, static_cast<RegisterShell::Owner&>(*this)),
      spread(self, links, maps, static_cast<MapSpread::Owner&>(*this)),
      evidence(self, links, gossip, maps, shell, static_cast<EvidenceShell::Owner&>(*this)),
      crashes(self, maps, shell, evidence, announcer),
      join_check(self, links, maps, evidence),
      stranded(self, links, gossip, maps, shell, evidence),
      operator_service(self, links, gossip, maps, shell,
                       static_cast<OperatorService::Owner&>(*this)),
      joiner(self, links, gossip, maps, shell, announcer, static_cast<Joiner::Owner&>(*this)),
      coordination(self, links, gossip, maps, shell, evidence),
      confirms(self, maps, shell),
      leaving(self, gossip, maps, shell, stranded, announcer, joiner, coordination, notice),
      link_keeper(self, links, gossip, maps, shell),
      strangers(self),
      every_second_(self.host, [this] { EverySecond(); }) {
  self.nonce = crashes.nonce();
}

// ---- Start

absl::Status Membership::Impl::Start(const std::string& bound, const OpenDisk& open_disk) {
  self.address = self.options.advertise.empty() ? bound : self.options.advertise;
  absl::Status status = CheckOptions(self.options, self.address, bound);
  if (status.ok()) status = joiner.Load();
  if (status.ok()) status = shell.voter().Load();
  if (status.ok()) status = record.Load(shell.voter().state());
  if (!status.ok()) return status;
  clocks.Load();
  const auto damage = open_disk ? open_disk() : std::string();
  if (!damage.ok()) return damage.status();
  self.disk_damage = *damage;
  // With nobody to ask, this node would wait for ever, or found a new cluster over its files.
  if (!damage->empty() &&
      (maps.map() == nullptr || AddressesOfNodes(*maps.map(), self.name()).empty()))
    return absl::DataLossError(*damage + kDamagedLastReplicaAdvice);
  if (maps.map() != nullptr) {
    self.cluster = maps.map()->cluster;
    self.generation = maps.map()->generation;
    self.map_version = maps.version();
  }
  status = gossip.Start(bound);
  if (!status.ok()) return status;
  joiner.Start();
  return absl::OkStatus();
}

void Membership::Impl::SetAddress(const std::string& address) {
  if (self.boot != 0 || address == self.address) return;
  gossip.Tell([&](Swim& swim, absl::Time now, SwimActions&) {
    if (swim.SetAddress(now, address).ok()) self.address = address;
  });
}

void Membership::Impl::OnPrepared() {
  prepared_ = true;
  every_second_.Set(self.Now() + absl::Seconds(1));
  stranded.Start();
  if (maps.map() != nullptr) Taken(nullptr);
}

void Membership::Impl::EverySecond() {
  link_keeper.Update();
  clocks.EverySecond();
  coordination.Look();
  operator_service.LookAfterCopies();
  announcer.TellIfForgotten();
  every_second_.Set(self.Now() + absl::Seconds(1));
}

// ---- Maps

void Membership::Impl::OnFounded(const ValuePtr& value) {
  if (maps.map() != nullptr) return;
  const SharedMap before = maps.map();
  if (!maps.Adopt(value).ok()) return;
  self.log().Info("cluster founded", {{"cluster", maps.map()->cluster.ToString()},
                                      {"nodes", maps.map()->nodes.size()}});
  Taken(before);
  spread.TellAll();
}

// Adopts a cluster map on which the voters have just agreed, and sends it to the other nodes, which
// do not have it yet.
void Membership::Impl::TakeChosen(const ValuePtr& value) {
  const SharedMap before = maps.map();
  auto adopted = maps.Adopt(value);
  if (!adopted.ok() || !*adopted) return;
  spread.TellAll();
  Taken(before);
}

void Membership::Impl::TakeNews(uint64_t base, std::span<const std::byte> bytes) {
  const SharedMap before = maps.map();
  if (before == nullptr && !joiner.MayTake(bytes)) return;
  auto adopted = maps.Adopt(base, bytes);
  if (!adopted.ok()) {
    self.log().Warning("cluster map not taken",
                       {{"reason", std::string(adopted.status().message())}});
    // Voters whose disks were set back may have given this node's version to another map (P3.27).
    if (base != 0) spread.WantWhole();
  } else if (*adopted) {
    Taken(before);
  }
}

// Call this after this node has adopted a newer cluster map. Passes the map first to the components
// of Membership, and then to the watcher (the code that uses Membership). `before` is the previous
// map.
void Membership::Impl::Taken(const SharedMap& before) {
  const SharedMap map = maps.map();
  self.cluster = map->cluster;
  self.generation = map->generation;
  self.map_version = map->version;
  if (before != nullptr && map->generation > before->generation) announcer.OnNewGeneration();
  gossip.Tell([&](Swim& swim, absl::Time now, SwimActions&) {
    swim.SetCluster(map->cluster);
    const bool votes = std::count(map->voters.begin(), map->voters.end(), self.voter()) > 0;
    swim.SetMapVersion(now, map->version,
                       votes ? Swim::MapNews::kAnnounce : Swim::MapNews::kInHeaders);
  });
  LogMapChanges(self.log(), before, *maps.map());
  if (prepared_) record.Store();  // A disk with a map but no identity counts as damaged.
  spread.OnNewMap();
  evidence.OnNewMap();
  link_keeper.Update();
  if (before != nullptr) links.VoidReplaced(*before, *map);
  clocks.OnNewMap();
  shell.OnNewMap();
  coordination.OnNewMap();
  joiner.OnNewMap();
  crashes.OnNewMap();
  announcer.TellMap(map);
  announcer.TellIfForgotten();
}

// ---- Passes events from links and gossip on to the parts of membership that need them.

// ---- Links

std::optional<RefusalReason> Membership::Impl::JudgePeer(const Introduction& theirs) {
  if (theirs.role != Role::kNode) return std::nullopt;
  joiner.OnHello(theirs);
  if (theirs.node == self.name()) {
    return RefusalReason{wire::Refusal::Reason::STALE,
                         absl::StrCat("two nodes with one name: ", self.name(),
                                      " is in use by the process at ", self.address)};
  }
  const NodeEntry* entry = maps.map() == nullptr ? nullptr : maps.map()->FindNode(theirs.node);
  if (entry != nullptr && entry->nonce != theirs.nonce && theirs.boot != 0 &&
      theirs.boot < entry->boot) {
    return RefusalReason{
        wire::Refusal::Reason::STALE,
        absl::StrCat("node ", theirs.node, " has been started again; this process was replaced")};
  }
  return std::nullopt;
}

// Takes the calls of one node, on one link.
class Membership::Impl::PeerServer final : public control::Peer::Server {
 public:
  PeerServer(Impl& node, LinkNumber link, const Introduction& peer)
      : node_(node), link_(link), peer_(peer) {}

 private:
  // A call begins a moment after it was read. Its process may have been replaced meanwhile (P1.6).
  Impl& node() {
    if (!node_.links.IsOpen(link_)) kj::throwFatalException(Disconnected("the link has ended"));
    return node_;
  }
  kj::Promise<void> exchange(ExchangeContext call) override {
    node().gossip.OnPushPull(peer_, codec::AsStd(call.getParams().getView()), call.getResults());
    return kj::READY_NOW;
  }
  kj::Promise<void> probe(ProbeContext call) override {
    node().link_keeper.OnProbe(peer_, call.getResults());
    return kj::READY_NOW;
  }
  kj::Promise<void> vote(VoteContext call) override {
    return node().shell.OnVoterRequest(call.getParams(), call.getResults());
  }
  kj::Promise<void> submit(SubmitContext call) override {
    return node().shell.OnCommands(link_, peer_.nonce, call.getParams(), call.getResults());
  }
  kj::Promise<void> pullMap(PullMapContext call) override {
    node().spread.WriteNews(call.getParams().getHave(), call.getResults());
    return kj::READY_NOW;
  }
  kj::Promise<void> found(FoundContext call) override {
    return node().joiner.OnFounding(peer_, call.getParams(), call.getResults());
  }
  kj::Promise<void> survey(SurveyContext call) override {
    node().operator_service.OnSurvey(peer_, call.getParams().getGeneration(), call.getResults());
    return kj::READY_NOW;
  }
  kj::Promise<void> clock(ClockContext call) override {
    node().clocks.Answer(call.getResults());
    return kj::READY_NOW;
  }

  Impl& node_;
  const LinkNumber link_;
  const Introduction& peer_;
};

kj::Own<capnp::Capability::Server> Membership::Impl::ServerFor(LinkNumber from,
                                                               const Introduction& peer) {
  if (peer.role == Role::kNode) return kj::heap<PeerServer>(*this, from, peer);
  return ServeOperator([this, &peer](OperatorRequest request) {
    return operator_service.OnRequest(peer, std::move(request));
  });
}

void Membership::Impl::OnNotice(const Introduction& peer, Frame& frame) {
  if (frame.kind() == control::KIND_MAP_NEWS) spread.OnNews(peer, frame);
  if (frame.kind() == control::KIND_EVIDENCE) evidence.OnReport(peer, frame);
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
  clocks.OnDialedUp();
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
    if (*loss.refused == wire::Refusal::Reason::CLUSTER_ID) self.met_other_cluster = self.Now();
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
    // If nobody can dial this node, it may itself be the reason why the other one gets no answers.
    evidence.OnStranded(name, member->id.nonce, SaysStranded(*member) && links.IsDialed());
  }
  link_keeper.Update();
  coordination.UpdateOrder();
  if (maps.map() == nullptr) joiner.OnNewView();
}

}  // namespace troupe
