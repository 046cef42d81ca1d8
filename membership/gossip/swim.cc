#include "troupe/membership/gossip/swim.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr size_t kSeedsMax = 256;

Member MemberOf(const SwimSelf& self) {
  Member member;
  member.id = {self.name, self.nonce, self.boot};
  member.rpc_address = self.rpc_address;
  member.gossip_address = self.gossip_address;
  member.metadata = self.metadata;
  return member;
}

// When a node joins and learns of more members than this, it does not pass on what it has learned.
constexpr size_t kToldOnMax = 64;

}  // namespace

absl::Status Swim::Check(const SwimOptions& options, const SwimSelf& self) {
  absl::Status status = options.Validate();
  if (status.ok()) status = CheckName(self.name);
  if (status.ok()) status = CheckAddress(self.rpc_address);
  if (status.ok()) status = CheckAddress(self.gossip_address);
  if (status.ok()) status = CheckMetadata(self.metadata);
  if (status.ok() && self.nonce.IsZero())
    status = absl::InvalidArgumentError("nonce must not be zero");
  return status;
}

Swim::Swim(SwimOptions options, SwimSelf self, Random random, absl::Time now,
           DescriptionPool* shared)
    : options_(options),
      random_(random),
      view_(options_, MemberOf(self), self.cluster, random_, shared),
      gossip_(options_, view_, random_, now),
      prober_(options_, view_, gossip_, counters_, random_, now),
      exchanges_(options_, view_, random_, now),
      last_event_(now) {}

// ---- Time.

absl::Time Swim::NextDeadline() const {
  return std::min({prober_.NextDeadline(), exchanges_.NextDeadline(), gossip_.NextDeadline(),
                   view_.members().NextSuspicionDeadline(), leave_until_});
}

void Swim::OnTimer(absl::Time now, SwimActions& actions) {
  SwimTurn turn = Begin(now, actions);
  prober_.SendNacks(turn);
  // Handle the failed probes before asking other nodes to help with the remaining ones. If the
  // timer fires late, the time for a probe may be over before any node was asked to help. Then it
  // is too late to ask.
  while (const MemberRecord* silent = prober_.NextSuspect(turn)) {
    TakeIn(turn, Accusation(silent->ToMember(), MemberState::kSuspect, view_.self.id.name));
  }
  prober_.AskHelpers(turn);
  BuryExpired(turn);
  prober_.ProbeNext(turn);
  exchanges_.OnTimer(turn);
  gossip_.OnTimer(turn);
  FinishLeaving(turn);
}

// Begins the handling of an event. If this process itself was paused before, the silence of others
// proves nothing. Then all deadlines of probes and suspicions move by the time that the process
// was paused, and this node's health score gets worse.
SwimTurn Swim::Begin(absl::Time now, SwimActions& actions) {
  absl::Duration stalled = now - std::max(NextDeadline(), last_event_);
  last_event_ = now;
  if (stalled > options_.probe_interval) {
    prober_.OnStall(stalled);
    view_.PostponeSuspicions(stalled);
  }
  return SwimTurn{now, actions};
}

// ---- Datagrams.

void Swim::OnDatagram(absl::Time now, std::string_view from, std::span<const std::byte> bytes,
                      SwimActions& actions) {
  SwimTurn turn = Begin(now, actions);
  absl::StatusOr<GossipDatagram> datagram = DecodeDatagram(bytes);
  if (!datagram.ok()) {
    ++counters_.malformed;
    return;
  }
  const GossipHeader& header = datagram->header;
  if (header.sender.nonce == view_.self.id.nonce) return;  // Ignore this node's own datagrams.
  const Ping* ping = std::get_if<Ping>(&datagram->body);
  MemberRecord* sender = view_.Find(header.sender.name, header.sender.nonce);
  bool meant_for_us = sender != nullptr || (ping != nullptr && ping->nonce == view_.self.id.nonce);
  if (!Admits(turn, header, from, meant_for_us)) return;

  Accused accused = Accused::kNo;
  for (const Member& rumour : datagram->updates) {
    if (TakeIn(turn, rumour) == Accused::kYes) accused = Accused::kYes;
  }
  // Look up the sender again: the updates may have made the sender known.
  sender = view_.Find(header.sender.name, header.sender.nonce);
  if (sender != nullptr) {
    sender->datagram = now;
    if (header.map_version > sender->map_version) {
      sender->map_version = header.map_version;
      turn.Notify(SwimNotice::Kind::kMapVersion, sender->ToMember());
    }
  }
  std::vector<Member> refutation;
  if (accused == Accused::kYes && !view_.superseded) refutation.push_back(RumourOf(view_.self));
  if (ping != nullptr) prober_.OnPing(turn, header, from, *ping, std::move(refutation));
  if (const auto* ack = std::get_if<PingAck>(&datagram->body)) prober_.OnAck(turn, *ack);
  if (const auto* request = std::get_if<PingReq>(&datagram->body))
    prober_.OnPingReq(turn, header, from, *request);
  if (const auto* nack = std::get_if<Nack>(&datagram->body)) prober_.OnNack(header, *nack);
}

// ---- This node itself.

void Swim::Join(absl::Time now, std::vector<std::string> seeds) {
  std::erase_if(seeds, [this](const std::string& seed) {
    return seed == view_.self.rpc_address || !CheckAddress(seed).ok();
  });
  if (seeds.size() > kSeedsMax) seeds.resize(kSeedsMax);
  exchanges_.schedule().SetSeeds(now, std::move(seeds));
}

void Swim::Leave(absl::Time now, SwimActions& actions) {
  if (view_.self.state == MemberState::kLeft) return;
  SwimTurn turn = Begin(now, actions);
  view_.self.state = MemberState::kLeft;
  view_.self.accuser = view_.self.id.name;
  leave_until_ = now + options_.leave_timeout;
  exchanges_.schedule().SetSeeds(now, {});
  gossip_.Announce();
  if (view_.members().here() == 0) gossip_.rumours().Clear();
  FinishLeaving(turn);
}

void Swim::FinishLeaving(SwimTurn& turn) {
  if (leave_until_ == absl::InfiniteFuture()) return;
  if (leave_until_ > turn.now && gossip_.rumours().Holds(view_.self.id.name)) return;
  leave_until_ = absl::InfiniteFuture();
  turn.Notify(SwimNotice::Kind::kLeaveDone, view_.self);
}

absl::Status Swim::SetMetadata(absl::Time, std::string metadata) {
  if (absl::Status status = CheckMetadata(metadata); !status.ok()) return status;
  // Starts a new rumour even if nothing changes.
  view_.self.metadata = std::move(metadata);
  ++view_.self.incarnation;
  gossip_.Announce();
  return absl::OkStatus();
}

absl::Status Swim::SetAddress(absl::Time, const std::string& address) {
  if (absl::Status status = CheckAddress(address); !status.ok()) return status;
  view_.self.rpc_address = view_.self.gossip_address = address;
  ++view_.self.incarnation;
  gossip_.Announce();
  return absl::OkStatus();
}

void Swim::SetMapVersion(absl::Time, uint64_t map_version, MapNews news) {
  if (map_version <= view_.self.map_version) return;
  view_.self.map_version = map_version;
  if (news == MapNews::kAnnounce || gossip_.rumours().Holds(view_.self.id.name)) gossip_.Announce();
}

void Swim::SetBoot(absl::Time, Boot boot) {
  if (boot <= view_.self.id.boot) return;
  view_.self.id.boot = boot;
  gossip_.Announce();
}

void Swim::SetCluster(const Id128& cluster) {
  if (!view_.cluster.IsZero() && view_.cluster != cluster) {
    view_.ForgetMembers();
    prober_.EndAll();
    gossip_.rumours().Clear();
  }
  view_.cluster = cluster;
}

// ---- Rumours about other members.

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
      // With a bad health score, this node's routine probes are slow. In a small cluster, few
      // others could confirm the suspicion in its place, so it probes the suspect at once.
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

// ---- Evidence from links and failed sends.

void Swim::OnLinkPing(absl::Time, uint64_t probe, LinkPing outcome, SwimActions&) {
  if (outcome == LinkPing::kAnswered) prober_.OnAnswerOverLink(probe);
}

void Swim::OnLinkLost(absl::Time now, std::string_view name, const Id128& nonce,
                      SwimActions& actions) {
  SwimTurn turn = Begin(now, actions);
  prober_.ProbeOnEvidence(turn, name, nonce);
}

void Swim::OnPeerRefused(absl::Time now, std::string_view name, const Id128& nonce,
                         SwimActions& actions) {
  SwimTurn turn = Begin(now, actions);
  MemberRecord* record = view_.Find(name, nonce);
  if (record == nullptr || !record->IsHere()) return;
  turn.Notify(SwimNotice::Kind::kRefused, record->ToMember()).detail = "tcp";
  prober_.ProbeOnEvidence(turn, name, nonce);
}

void Swim::OnDatagramRefused(absl::Time now, std::string_view address, SwimActions& actions) {
  SwimTurn turn = Begin(now, actions);
  std::vector<MemberId> refused;
  for (const MemberRecord& record : view_.members().records()) {
    if (!record.IsHere() || record.description->gossip_address != address) continue;
    turn.Notify(SwimNotice::Kind::kRefused, record.ToMember()).detail = "udp";
    refused.push_back(record.id());
  }
  for (const MemberId& id : refused) prober_.ProbeOnEvidence(turn, id.name, id.nonce);
}

void Swim::OnSendFailed(absl::Time now, std::string_view to, SendFailure failure,
                        SwimActions& actions) {
  SwimTurn turn = Begin(now, actions);
  std::vector<MemberId> there;
  for (const MemberRecord& record : view_.members().records()) {
    if (record.description->gossip_address == to) there.push_back(record.id());
  }
  if (failure == SendFailure::kUnreachable) {
    for (const MemberId& id : there) prober_.ProbeOnEvidence(turn, id.name, id.nonce);
    return;
  }
  prober_.OnNotSent(now, there);
}

void Swim::OnTraffic(absl::Time now, std::string_view name, const Id128& nonce,
                     SwimActions& actions) {
  MemberRecord* record = view_.Find(name, nonce);
  if (record == nullptr) return;
  record->traffic = now;
  if (record->state != MemberState::kDead || now < next_revival_) return;
  next_revival_ = now + options_.probe_interval;
  SwimTurn turn = Begin(now, actions);
  exchanges_.Start(turn, record->description->rpc_address, record->name());
}

absl::Time Swim::LastSignOf(std::string_view name, const Id128& nonce) const {
  const MemberRecord* record = view_.members().Find(name);
  if (record == nullptr || record->id().nonce != nonce) return absl::InfinitePast();
  return record->LastSign();
}

// ---- Exchanges of views (lists of members).

std::vector<std::byte> Swim::MakePushPull(uint64_t exchange) const {
  return Encode(exchanges_.RequestOf(exchange));
}

absl::StatusOr<std::vector<std::byte>> Swim::AnswerPushPull(absl::Time now, std::string_view from,
                                                            std::span<const std::byte> request,
                                                            SwimActions& actions) {
  absl::StatusOr<PushPull> push_pull = DecodePushPull(request);
  if (!push_pull.ok()) {
    Begin(now, actions);
    ++counters_.malformed;
    return push_pull.status();
  }
  absl::StatusOr<PushPull> answer = AnswerPushPull(now, from, *push_pull, actions);
  if (!answer.ok()) return answer.status();
  return Encode(*answer);
}

absl::StatusOr<PushPull> Swim::AnswerPushPull(absl::Time now, std::string_view from,
                                              const PushPull& request, SwimActions& actions) {
  SwimTurn turn = Begin(now, actions);
  if (request.header.sender.nonce == view_.self.id.nonce) {
    // This node has sent the request to itself, because one of its seeds is its own address. Answer
    // all the same: from the sender of the answer, the node sees that the seed is itself, and drops
    // the seed.
    return exchanges_.WholeView();
  }
  if (!Admits(turn, request.header, from, true)) {
    return absl::FailedPreconditionError(
        absl::StrCat("push/pull refused: ", actions.notices.back().detail));
  }
  TakeInPushPull(turn, from, request);
  return exchanges_.AnswerTo(request);
}

absl::Status Swim::MergePushPull(absl::Time now, uint64_t id, std::span<const std::byte> answer,
                                 SwimActions& actions) {
  SwimTurn turn = Begin(now, actions);
  std::optional<Exchange> exchange = exchanges_.schedule().End(id);
  std::string address = exchange.has_value() ? exchange->address : "";
  absl::StatusOr<PushPull> push_pull = DecodePushPull(answer);
  if (!push_pull.ok()) {
    ++counters_.malformed;
    exchanges_.OnFailed(turn, address);
    return push_pull.status();
  }
  if (push_pull->header.sender.nonce == view_.self.id.nonce) {
    exchanges_.schedule().DropSeed(address);
    return absl::InvalidArgumentError(absl::StrCat("seed ", address, " is this node itself"));
  }
  if (!Admits(turn, push_pull->header, address, true)) {
    std::string detail = actions.notices.back().detail;
    exchanges_.OnFailed(turn, address);
    return absl::FailedPreconditionError(absl::StrCat("push/pull with ", address, ": ", detail));
  }
  exchanges_.schedule().SeedReached(address);
  TakeInPushPull(turn, address, *push_pull);
  // The answer has the peer's members of all buckets whose digests differ (gossip_digest.h). Now
  // send this node's members of the same buckets.
  if (exchange.has_value() && exchange->buckets.empty() && !push_pull->buckets.empty()) {
    exchanges_.Start(turn, address, exchange->name, push_pull->buckets);
  }
  return absl::OkStatus();
}

void Swim::TakeInPushPull(SwimTurn& turn, std::string_view from, const PushPull& push_pull) {
  if (!joined_) {
    joined_ = true;
    Member other;
    other.id = push_pull.header.sender;
    turn.Notify(SwimNotice::Kind::kJoinedCluster, other).address = std::string(from);
  }
  const bool newcomer = view_.members().records().empty() && push_pull.members.size() > kToldOnMax;
  // A node that joins a large cluster does not pass on what it has just learned, because the others
  // know it already. In a small cluster, the node does pass it on: if all nodes join at the same
  // time, each would otherwise hear only of the nodes that joined before it.
  const Heard heard = newcomer ? Heard::kOnArrival : Heard::kInExchange;
  for (const Member& member : push_pull.members) TakeInPushed(turn, member, heard);
  if (!newcomer) return;
  const bool telling = gossip_.rumours().Holds(view_.self.id.name);
  gossip_.rumours().Clear();
  if (telling) gossip_.Announce();
}

void Swim::TakeInPushed(SwimTurn& turn, const Member& pushed, Heard heard) {
  const bool ours = pushed.id.name == view_.self.id.name;
  const MemberRecord* known = ours ? nullptr : view_.members().Find(pushed.id.name);
  const bool unknown = !ours && known == nullptr;
  // If another node's view says `dead`, treat the member as suspect. So a live member gets time to
  // refute that.
  if (pushed.state == MemberState::kDead) {
    if (unknown) return;
    if (!ours && known->id().nonce == pushed.id.nonce) {
      Member doubted = pushed;
      doubted.state = MemberState::kSuspect;
      TakeIn(turn, doubted, heard);
      return;
    }
  }
  if (pushed.state == MemberState::kSuspect && unknown && !pushed.gossip_address.empty() &&
      !pushed.rpc_address.empty()) {
    Member living = pushed;
    living.state = MemberState::kAlive;
    TakeIn(turn, living, heard);
  }
  TakeIn(turn, pushed, heard);
}

void Swim::OnPushPullFailed(absl::Time now, uint64_t id, SwimActions& actions) {
  SwimTurn turn = Begin(now, actions);
  if (std::optional<Exchange> exchange = exchanges_.schedule().End(id))
    exchanges_.OnFailed(turn, exchange->address);
}

}  // namespace troupe
