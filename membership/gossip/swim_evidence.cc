// Part of Swim: handles what links and failed sends show about other members.
#include "troupe/membership/gossip/swim.h"

namespace troupe {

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

}  // namespace troupe
