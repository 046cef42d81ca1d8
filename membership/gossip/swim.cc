#include "troupe/membership/gossip/swim.h"

#include <algorithm>
#include <utility>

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

// Begins the handling of an event. If this process itself stood still before, the silence of others
// proves nothing. Then all deadlines of probes and suspicions move by the time that the process
// stood still, and this node's health score gets worse.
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

}  // namespace troupe
