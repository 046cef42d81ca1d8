#include "troupe/membership/gossip/prober.h"

#include <algorithm>
#include <utility>

namespace troupe {

// The first probe comes at a random time. Otherwise nodes that are started together would always
// send their probes at the same moment.
Prober::Prober(const SwimOptions& options, ClusterView& view, GossipSender& gossip,
               SwimCounters& counters, Random& random, absl::Time now)
    : options_(options),
      view_(view),
      gossip_(gossip),
      counters_(counters),
      random_(random),
      awareness_(options.health_max),
      next_probe_(now + options.probe_interval * random.Unit()) {}

// ---- Time.

absl::Time Prober::NextDeadline() const { return std::min(next_probe_, probes_.NextDeadline()); }

void Prober::SendNacks(SwimTurn& turn) {
  for (const Relay& relay : probes_.TakeDueRelays(turn.now)) {
    gossip_.Send(turn, relay.asker_address, {relay.asker_name, relay.asker_nonce, 0},
                 Nack{relay.asker_sequence});
  }
}

const MemberRecord* Prober::NextSuspect(SwimTurn& turn) {
  while (const std::optional<Probe> failed = probes_.TakeFailed(turn.now)) {
    MemberRecord* target = view_.Find(failed->target.name, failed->target.nonce);
    if (target != nullptr && target->IsHere() && Accuses(turn, *failed, *target)) return target;
  }
  return nullptr;
}

// Evaluates a failed probe. Returns true if this node should now suspect the member.
bool Prober::Accuses(SwimTurn& turn, const Probe& failed, MemberRecord& target) {
  if (failed.reached_by_link || target.traffic > failed.sent) {
    if (target.link_only_probes < UINT8_MAX) ++target.link_only_probes;
    turn.Notify(SwimNotice::Kind::kNoDatagrams, target.ToMember()).in_a_row =
        target.link_only_probes;
    return false;
  }
  if (failed.urgent) turn.Notify(SwimNotice::Kind::kProbeFailed, target.ToMember());
  // This node has asked other members (the helpers) to ping the target. Helpers that cannot reach
  // the target say so with a Nack. If Nacks are missing, this node cannot reach the helpers either,
  // so its own network is probably at fault. If all Nacks have come, its network works, whatever
  // the health score says.
  const auto missing =
      static_cast<int>(failed.nacks_due - std::min(failed.nacks_due, failed.nacked.size()));
  const bool sick =
      awareness_.score() >= options_.sick_score && (failed.helpers.empty() || missing > 0);
  awareness_.Apply(failed.helpers.empty() ? 1 : missing);
  return ++target.failed_probes >= options_.sick_patience || !sick;
}

void Prober::AskHelpers(SwimTurn& turn) {
  for (uint64_t sequence : probes_.DueForHelp(turn.now))
    AskHelpersFor(turn, *probes_.FindProbe(sequence));
}

void Prober::ProbeNext(SwimTurn& turn) {
  if (next_probe_ > turn.now) return;
  absl::Duration interval = awareness_.Stretch(options_.probe_interval);
  next_probe_ = turn.now + interval;
  bool spared = false;
  const MemberRecord* next = view_.Next([&](const MemberRecord& record) {
    if (!record.IsHere() || probes_.FindProbeOf(record.name()) != nullptr) return false;
    // A suspect is pinged even if it has sent messages lately, because the ping tells it about the
    // suspicion.
    bool fresh = record.state == MemberState::kAlive && record.traffic > turn.now - interval &&
                 record.datagram > turn.now - options_.datagram_check;
    spared = spared || fresh;
    return !fresh;
  });
  if (next != nullptr) {
    StartProbe(turn, *next, Urgency::kRoutine);
  } else if (spared) {
    // No member needs a ping now, because messages have come from the members lately. This shows
    // that this node's network works, so improve the node's health score, as after an Ack.
    awareness_.Apply(-1);
  }
}

void Prober::StartProbe(SwimTurn& turn, const MemberRecord& target, Urgency urgency) {
  bool urgent = urgency == Urgency::kEvidence;
  Probe probe;
  probe.sequence = probes_.NewSequence();
  probe.target = target.id();
  probe.sent = turn.now;
  probe.direct_due = turn.now + options_.probe_timeout;
  probe.deadline = turn.now + (urgent ? 2 * options_.probe_timeout
                                      : awareness_.Stretch(options_.probe_interval));
  probe.urgent = urgent;
  gossip_.Send(turn, target.description->gossip_address, target.id(),
               Ping{probe.sequence, target.name(), target.id().nonce});
  Probe& added = probes_.AddProbe(std::move(probe));
  if (urgent) AskHelpersFor(turn, added);
}

void Prober::AskHelpersFor(SwimTurn& turn, Probe& probe) {
  probe.indirect = true;
  const MemberRecord* target = view_.Find(probe.target.name, probe.target.nonce);
  if (target == nullptr) return;
  std::vector<const MemberRecord*> helpers = view_.MembersThatAre(MemberState::kAlive);
  // A process that has not joined may have announced an address at which nobody reaches it.
  std::erase_if(helpers, [&](const MemberRecord* helper) {
    return helper->name() == probe.target.name ||
           (helper->id().boot == 0 && view_.self.id.boot != 0);
  });
  random_.Shuffle(helpers);
  // Members that were heard lately go first, and only their Nacks are expected, because the others
  // may have died together with the target. If nobody was heard, this node is probably cut off.
  const auto unheard = std::ranges::stable_partition(helpers, [&](const MemberRecord* helper) {
    return helper->LastSign() > turn.now - options_.probe_interval;
  });
  const size_t heard = helpers.size() - unheard.size();
  size_t wanted = static_cast<size_t>(std::max(0, options_.indirect_checks));
  if (helpers.size() > wanted) helpers.resize(wanted);
  probe.nacks_due = heard == 0 ? helpers.size() : std::min(heard, helpers.size());
  for (const MemberRecord* helper : helpers) {
    probe.helpers.push_back(helper->name());
    gossip_.Send(turn, helper->description->gossip_address, helper->id(),
                 PingReq{probe.sequence, probe.target.name, probe.target.nonce});
  }
  turn.actions.link_pings.push_back(
      {probe.sequence, target->ToMember(), probe.deadline - turn.now});
}

// ---- Evidence about whether members are alive.

void Prober::ProbeOnEvidence(SwimTurn& turn, std::string_view name, const Id128& nonce) {
  MemberRecord* record = view_.Find(name, nonce);
  // A suspect is probed, too, because a suspicion that others confirm ends sooner.
  if (record == nullptr || !record->IsHere()) return;
  // There is evidence that the member has failed. Forget when its last message arrived, because a
  // message from before this evidence must not count as an answer to the probe.
  record->traffic = absl::InfinitePast();
  if (Probe* probe = probes_.FindProbeOf(name)) {
    probe->urgent = true;
    probe->deadline = std::min(probe->deadline, turn.now + 2 * options_.probe_timeout);
    if (!probe->indirect) AskHelpersFor(turn, *probe);
    return;
  }
  StartProbe(turn, *record, Urgency::kEvidence);
}

void Prober::OnAnswerOverLink(uint64_t probe) {
  if (Probe* found = probes_.FindProbe(probe)) found->reached_by_link = true;
}

void Prober::OnNotSent(absl::Time now, std::span<const MemberId> receivers) {
  for (const MemberId& receiver : receivers) probes_.EndProbesOf(receiver.name);
  // One lack of buffers can make many sends fail. Count these failures only once.
  if (now - local_failure_ < options_.probe_interval) return;
  local_failure_ = now;
  DoubtOwnHealth();
}

void Prober::OnStall(absl::Duration stalled) {
  DoubtOwnHealth();
  probes_.Postpone(stalled);
}

// ---- Datagrams from other nodes.

void Prober::OnPing(SwimTurn& turn, const GossipHeader& header, std::string_view from,
                    const Ping& ping, std::vector<Member> first) {
  const MemberId& self = view_.self.id;
  if (ping.nonce != self.nonce || ping.name != self.name) {
    ++counters_.not_for_us;
    return;
  }
  gossip_.Send(turn, std::string(from), header.sender, PingAck{ping.sequence, self.nonce},
               std::move(first));
}

void Prober::OnAck(SwimTurn& turn, const PingAck& ack) {
  if (std::optional<Relay> relay = probes_.TakeRelay(ack.sequence)) {
    if (relay->target_nonce == ack.nonce) {
      gossip_.Send(turn, relay->asker_address, {relay->asker_name, relay->asker_nonce, 0},
                   PingAck{relay->asker_sequence, ack.nonce});
    } else {
      probes_.AddRelay(std::move(*relay));
      ++counters_.stray_acks;
    }
    return;
  }
  Probe* probe = probes_.FindProbe(ack.sequence);
  if (probe == nullptr || probe->target.nonce != ack.nonce || probe->deadline <= turn.now) {
    ++counters_.stray_acks;
    return;
  }
  awareness_.Apply(-1);
  if (MemberRecord* record = view_.Find(probe->target.name, ack.nonce)) {
    record->failed_probes = 0;
    record->link_only_probes = 0;
    if (probe->urgent) {
      turn.Notify(SwimNotice::Kind::kProbeAnswered, record->ToMember()).round_trip =
          turn.now - probe->sent;
    }
  }
  probes_.EndProbe(ack.sequence);
}

void Prober::OnPingReq(SwimTurn& turn, const GossipHeader& header, std::string_view from,
                       const PingReq& request) {
  const MemberId& asker = header.sender;
  const MemberRecord* target = view_.Find(request.name, request.nonce);
  Relay relay{probes_.NewSequence(),
              request.nonce,
              asker.name,
              asker.nonce,
              std::string(from),
              request.sequence,
              turn.now + options_.probe_timeout};
  uint64_t sequence = relay.sequence;
  if (target == nullptr || target->description->gossip_address.empty() ||
      !probes_.AddRelay(std::move(relay))) {
    gossip_.Send(turn, std::string(from), asker, Nack{request.sequence});
    return;
  }
  gossip_.Send(turn, target->description->gossip_address, target->id(),
               Ping{sequence, request.name, request.nonce});
}

void Prober::OnNack(const GossipHeader& header, const Nack& nack) {
  Probe* probe = probes_.FindProbe(nack.sequence);
  if (probe == nullptr) return;
  const std::string& helper = header.sender.name;
  bool asked = std::ranges::count(probe->helpers, helper) > 0;
  bool again = std::ranges::count(probe->nacked, helper) > 0;
  if (asked && !again) probe->nacked.push_back(helper);
}

}  // namespace troupe
