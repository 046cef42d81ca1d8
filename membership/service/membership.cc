#include "troupe/membership/membership.h"

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/evidence/coordination.h"
#include "troupe/membership/evidence/crash_reports.h"
#include "troupe/membership/evidence/evidence_shell.h"
#include "troupe/membership/evidence/link_keeper.h"
#include "troupe/membership/evidence/stranded.h"
#include "troupe/membership/gossip/swim.h"
#include "troupe/membership/joining/join_check.h"
#include "troupe/membership/joining/joiner.h"
#include "troupe/membership/joining/leaving.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/service/clock_keeper.h"
#include "troupe/membership/service/operator_service.h"
#include "troupe/membership/voting/announcer.h"
#include "troupe/membership/voting/confirm_rounds.h"
#include "troupe/membership/voting/fork_watch.h"
#include "troupe/membership/voting/map_record.h"
#include "troupe/membership/voting/map_spread.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/rpc/codec.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/socket_address.h"
#include "troupe/runtime/tls/strangers.h"

namespace troupe {
namespace {

namespace control = wire::control;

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

auto CountLost(const ClusterState& map) {
  return std::ranges::count(map.shards, ShardState::kLost, &ShardEntry::state);
}

// Logs the differences between two cluster maps that matter to an operator. `before` is null if
// `map` is the first map of this process.
void LogMapChanges(const Log& log, const SharedMap& before, const ClusterState& map) {
  for (const NodeEntry& node : map.nodes) {
    const NodeEntry* old = before == nullptr ? nullptr : before->FindNode(node.name);
    if (old != nullptr && old->boot == node.boot && old->state == node.state) continue;
    log.Info("node is now", {{"name", node.name},
                             {"boot", node.boot},
                             {"state", Name(node.state)},
                             {"version", map.version}});
  }
  const auto lost = CountLost(map);
  if (lost > (before == nullptr ? 0 : CountLost(*before))) {
    log.Warning(
        "shards are LOST: every node that had a replica in memory was restarted or is gone; their "
        "actors start empty after `troupe recover`",
        {{"shards", lost}});
  }
  if (CountUp(map) == 2 && map.voters.size() == 1 && (before == nullptr || CountUp(*before) == 1)) {
    log.Info(
        "a cluster of two nodes survives only the loss of the node that does not vote; with three "
        "nodes, it survives the loss of any one node");
  }
  if (before != nullptr && before->format_level != map.format_level)
    log.Info("the format level has risen", {{"level", map.format_level}});
  if (before == nullptr || before->voters != map.voters) {
    log.Info("voters",
             {{"names", absl::StrJoin(map.voters, ",", [](std::string* out, const VoterId& v) {
                 absl::StrAppend(out, v.node);
               })}});
  }
}

constexpr absl::Duration kWarnAgain = absl::Seconds(60);
// How many warnings to remember. If there are more, all are forgotten and may be logged again.
constexpr size_t kWarningsMax = 1024;

// Warns about nodes with which this one cannot form a cluster. Such nodes try again and again, so
// each warning is logged at most once a minute.
class StrangerWarnings {
 public:
  explicit StrangerWarnings(const Self& self) : self_(self) {}

  // `what` says what is wrong with the node that the notice names.
  void Warn(const std::string& what, const SwimNotice& notice);
  // Call this when another node has refused a link of this node. `detail` is the reason that the
  // other node gave.
  void OnRefusal(const std::string& node, const std::string& detail);

 private:
  const Self& self_;
  std::map<std::string, absl::Time> quiet_until_;  // When each warning may be logged again.
};

void StrangerWarnings::Warn(const std::string& what, const SwimNotice& notice) {
  if (quiet_until_.size() > kWarningsMax) quiet_until_.clear();
  auto& until = quiet_until_[absl::StrCat(what, notice.address)];
  if (self_.Now() < until) return;
  until = self_.Now() + kWarnAgain;
  StrangerLog(self_.host)
      .Warning(what, {{"node", notice.member.id.name},
                      {"address", notice.address},
                      {"detail", notice.detail}});
}

void StrangerWarnings::OnRefusal(const std::string& node, const std::string& detail) {
  SwimNotice notice;
  notice.address = node;
  notice.detail = detail;
  Warn("a node refuses our link", notice);
}

}  // namespace

// Owns all parts of membership, and passes events from one part to another. It decides nothing that
// a part can decide.
struct Membership::Impl final : private ControlLinks::Watcher,
                                private GossipShell::Owner,
                                private RegisterShell::Owner,
                                private EvidenceShell::Owner,
                                private MapSpread::Owner,
                                private OperatorService::Owner,
                                private Joiner::Owner {
  Impl(Machine& machine, MembershipOptions options, Membership::Watcher& watcher);

  // membership.h describes these functions.
  absl::Status Start(const std::string& bound, const OpenDisk& open_disk);
  void SetAddress(const std::string& address);
  std::optional<RefusalReason> JudgePeer(const Introduction& theirs);
  void OnEvidence(const std::string& node, Boot boot, Evidence seen);
  void OnTraffic(const std::string& node, Boot boot);

  // The order of these fields matters. Each component uses components that are declared above it.
  // C++ destroys fields from the bottom up, so no component outlives one that it uses.
  Self self;
  MapStore maps;
  MapRecord record;
  Announcer announcer;
  ControlLinks links;
  ClockKeeper clocks;
  GossipShell gossip;
  RegisterShell shell;
  MapSpread spread;
  EvidenceShell evidence;
  CrashReports crashes;
  JoinCheck join_check;
  Stranded stranded;
  ForkWatch forks;
  OperatorService operator_service;
  Joiner joiner;
  Coordination coordination;
  ConfirmRounds confirms;
  std::string notice;  // A text for the operator, which `troupe status` shows.
  Leaving leaving;
  LinkKeeper link_keeper;
  StrangerWarnings strangers;

 private:
  class PeerServer;

  // ---- Functions for the start, and for what follows from a new map
  void OnPrepared() override;
  void EverySecond();
  void OnFounded(const ValuePtr& value) override;
  void OnChosen(const ClusterState& chosen) override { TakeChosen(ValueOf(chosen)); }
  void OnRecovered(const ValuePtr& value) override { TakeChosen(value); }
  kj::Promise<OperatorReply> ConfirmClock() override { return clocks.Confirm(); }
  void TakeNews(uint64_t base, std::span<const std::byte> bytes) override;
  void TakeChosen(const ValuePtr& value);
  void Taken(const SharedMap& before);

  // ---- Functions for events from links, gossip and the register
  // Overrides of ControlLinks::Watcher.
  kj::Own<capnp::Capability::Server> ServerFor(LinkNumber from, const Introduction& peer) override;
  void OnNotice(const Introduction& peer, Frame& frame) override;
  void OnPeer(const Introduction& peer) override;
  void OnTraffic(const Introduction& peer) override;
  void OnDialedUp(const std::string& node) override;
  void OnLost(const Introduction& peer, LinkEnd end) override;
  void OnAskerGone(LinkNumber link) override { shell.OnLinkGone(link); }
  void OnDialFailed(const std::string& node, const LinkLoss& loss) override;
  // Overrides of GossipShell::Owner.
  void OnNotice(const SwimNotice& notice) override;
  void OnCrashNote(const CrashNote& note) override { crashes.OnNote(note); }
  void OnSeedAnswer(const std::string& address, const std::string& node) override {
    joiner.OnSeedAnswer(address, node);
  }
  void OnSeedProblem(const std::string& address, const Visit& visit) override {
    if (visit.refused == wire::Refusal::Reason::FORMAT_LEVEL) announcer.TellUnfit(visit.problem);
    joiner.OnSeedProblem(address, visit);
  }
  // Overrides of RegisterShell::Owner.
  kj::Promise<RegisterShell::Judgement> JudgeJoin(const Join& command) override {
    return join_check.Judge(command);
  }
  void NeedMap(const std::string& node, uint64_t version) override {
    spread.Heard(node, version, MapSpread::Patience::kAMoment);
  }
  bool Reaches(const VoterId& voter) const override { return coordination.Reaches(voter); }
  // Overrides of EvidenceShell::Owner.
  bool Coordinates() override { return coordination.Coordinates(); }
  void OnVerdict() override { coordination.UpdateOrder(); }

  bool prepared_ = false;
  Alarm every_second_;
};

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
      forks(self, links, maps, shell, announcer,
            [this] { return self.boot != 0 && !stranded.now(); }),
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
  forks.EverySecond();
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
    // If the voters have gone on from old disks, they may have given this node's version to a
    // different map, so that their differences never fit (P2.16).
    forks.OnMapRefused();
    if (base != 0) spread.WantWhole();
  } else if (*adopted) {
    Taken(before);
  }
}

// Call this after this node has adopted a newer cluster map. Passes the map first to the parts of
// Membership, and then to the watcher (the code that uses Membership). `before` is the previous
// map.
void Membership::Impl::Taken(const SharedMap& before) {
  const SharedMap map = maps.map();
  // A process stays in one cluster, and never goes back to an older map (P2.10).
  TROUPE_INVARIANT(before == nullptr || (map->cluster == before->cluster && IsNewer(*map, *before)),
                   map->version, before->version);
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

// ---- Links

std::optional<RefusalReason> Membership::Impl::JudgePeer(const Introduction& theirs) {
  if (theirs.role != Role::kNode) return std::nullopt;
  joiner.OnHello(theirs);
  if (theirs.node == self.name()) {
    return RefusalReason{wire::Refusal::Reason::STALE,
                         absl::StrCat("two nodes with one name: ", self.name(),
                                      " is in use by the process at ", self.address)};
  }
  if (maps.map() == nullptr) return std::nullopt;
  if (auto fits = CheckMayJoinLevel(*maps.map(), theirs.node, theirs.known_level); !fits.ok())
    return RefusalReason{wire::Refusal::Reason::FORMAT_LEVEL, std::string(fits.message())};
  const NodeEntry* entry = maps.map()->FindNode(theirs.node);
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
    if (!node_.links.IsOpen(link_)) Throw(Disconnected("the link has ended"));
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
  kj::Promise<void> standing(StandingContext call) override {
    node().forks.Answer(call.getParams(), call.getResults());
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
  forks.OnDialedUp(node);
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
    if (*loss.refused == wire::Refusal::Reason::FORMAT_LEVEL) announcer.TellUnfit(loss.detail);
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
    case Evidence::LOST:
      return evidence.OnLost(node, boot, LinkEnd::kClosed);
    case Evidence::SILENT:
      link_keeper.OnSilent(node);
      return evidence.OnLost(node, boot, LinkEnd::kSilent);
    case Evidence::REFUSED:
      return evidence.OnRefused(node, boot);
    case Evidence::UNREACHABLE:
      return evidence.OnUnreachable(node, boot);
    case Evidence::VANISHED:
      return evidence.OnVanished(node, boot);
    default:
      KJ_FAIL_REQUIRE("a worker cannot see this evidence", static_cast<int>(seen));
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
      gossip.OnNoDatagrams(name, notice.in_a_row);
      break;
  }
  if (notice.member.map_version > maps.version() && !name.empty()) {
    spread.Heard(name, notice.member.map_version, MapSpread::Patience::kAMoment);
  }
  if (notice.kind == Kind::kJoined || notice.kind == Kind::kRefuted) {
    evidence.OnAlive(name, notice.member.id.nonce);
  }
  if (auto member = gossip.swim().Find(name); member && name != self.name()) {
    // If nobody can dial this node, its own proposals may be the reason why the other node gets no
    // answers (P2.7). That must not count against the other node.
    evidence.OnStranded(name, member->id.nonce, SaysStranded(*member) && links.IsDialed());
  }
  link_keeper.Update();
  coordination.UpdateOrder();
  if (maps.map() == nullptr) joiner.OnNewView();
}

// ---- The public interface

Membership::Membership(Machine& machine, MembershipOptions options, Watcher& watcher)
    : impl_(std::make_unique<Impl>(machine, std::move(options), watcher)) {}

Membership::~Membership() noexcept(false) = default;

absl::Status Membership::Start(const std::string& address, const OpenDisk& open_disk) {
  return impl_->Start(address, open_disk);
}

void Membership::OnDiskReady() { impl_->self.disk_damage.clear(); }

void Membership::SetAddress(const std::string& address) { impl_->SetAddress(address); }

void Membership::OnControlLink(kj::Own<Link> link) { impl_->links.Accept(kj::mv(link)); }

Introduction Membership::Introduce() const { return impl_->self.Introduce(); }

std::optional<RefusalReason> Membership::JudgePeer(const Introduction& theirs) {
  return impl_->JudgePeer(theirs);
}

SharedMap Membership::map() const { return impl_->maps.map(); }
Boot Membership::boot() const { return impl_->self.boot; }
std::string Membership::coordinator() const { return impl_->coordination.CoordinatorName(); }
VoterId Membership::voter() const { return impl_->self.voter(); }
const AcceptorState& Membership::acceptor() const { return impl_->shell.voter().state(); }

std::vector<MemberView> Membership::members() const {
  std::vector<MemberView> out;
  for (const Member& member : impl_->gossip.swim().Members()) {
    // Users know one word for a node that has stopped answering.
    const std::string_view state =
        member.state == MemberState::kDead ? std::string_view("down") : ToString(member.state);
    out.push_back({member.id.name, member.id.boot, std::string(state), member.rpc_address,
                   impl_->link_keeper.IsUnlinked(member.id.name)});
  }
  return out;
}

kj::Promise<void> Membership::Submit(Command command, absl::Duration limit) {
  return impl_->shell.Execute(std::move(command), limit)
      .then([](absl::Status&& status) -> kj::Promise<void> {
        if (!status.ok()) return ToException(status);
        return kj::READY_NOW;
      });
}

kj::Promise<void> Membership::AwaitClusterTime() { return impl_->clocks.AwaitTime(); }
std::string Membership::ClockTrouble() const { return impl_->clocks.Trouble(); }

kj::Promise<void> Membership::ReportLastCrash() { return impl_->crashes.ReportLastCrash(); }

kj::Promise<SharedMap> Membership::Confirm() { return impl_->confirms.Confirm(); }

void Membership::OnEvidence(const std::string& node, Boot boot, Evidence evidence) {
  impl_->OnEvidence(node, boot, evidence);
}

void Membership::OnTraffic(const std::string& node, Boot boot) { impl_->OnTraffic(node, boot); }

absl::Status Membership::SetGossipKeys(GossipKeys keys) {
  const absl::Status set = impl_->gossip.SetKeys(std::move(keys));
  impl_->crashes.SetKeys(gossip_keys());
  return set;
}
const GossipKeys& Membership::gossip_keys() const { return impl_->gossip.seal().keys(); }
GossipSealCounters Membership::gossip_seal() const { return impl_->gossip.seal().counters(); }

kj::Promise<void> Membership::Leave(absl::Duration patience) {
  return impl_->leaving.Leave(patience);
}
kj::Promise<void> Membership::Stop(absl::Duration limit) { return impl_->leaving.Stop(limit); }
bool Membership::HasLastReplicaInMemory() const {
  return impl_->leaving.HasLastReplica(Kept::kInMemory);
}
bool Membership::IsAlone() const { return impl_->leaving.IsAlone(); }
void Membership::SayStays(const std::string& why) { impl_->leaving.SayStays(why); }

std::string Membership::notice() const {
  if (!impl_->notice.empty()) return impl_->notice;
  const SeenVoters& voters = impl_->coordination.voters();
  if (impl_->self.boot != 0 && !impl_->shell.voter().can_write())
    return "it cannot write to its data directory, so it does not vote: see its log";
  if (impl_->self.boot != 0) return voters.Trouble();
  const std::string& copies = impl_->operator_service.copies_wait_for();
  if (!copies.empty()) return copies;
  if (!voters.MissesMajority()) return impl_->joiner.Trouble();
  if (voters.MeetsOtherCluster()) return voters.Trouble();
  return impl_->joiner.Trouble() + "; " + voters.AdviseStart();
}
std::string Membership::LinkTroubles() const {
  std::vector<std::string> troubles{impl_->link_keeper.Trouble(), impl_->gossip.Trouble()};
  std::erase(troubles, "");
  return absl::StrJoin(troubles, ". ");
}
bool Membership::IsStranded() const { return impl_->stranded.now(); }
void Membership::SetNotice(std::string notice) { impl_->notice = std::move(notice); }

kj::Promise<void> Membership::ForgetCluster(Machine& machine) {
  auto* directory = machine.data_directory();
  if (directory == nullptr) return kj::READY_NOW;
  return directory->Write("map", {}).then([directory] { return directory->Write("acceptor", {}); });
}

}  // namespace troupe
