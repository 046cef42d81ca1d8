#include "troupe/membership/evidence/link_keeper.h"

#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/rpc/full_packet.h"
#include "troupe/rpc/wire_id.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr absl::Duration kRoundTripLimit = absl::Seconds(5);

// How long `troupe status` reports a node whose links have stopped in several incidents.
constexpr absl::Duration kTold = absl::Minutes(1);
// Links that stop within this time count as one incident, which `troupe status` reports for this
// long.
constexpr absl::Duration kIncident = absl::Seconds(10);

}  // namespace

void SilentLinks::Add(absl::Time now, const std::string& node) {
  std::erase_if(of_node_, [now](const auto& entry) { return now - entry.second.last > kTold; });
  auto& entry = of_node_[node];
  if (entry.count++ == 0) entry.first = now;
  entry.last = now;
}

std::string SilentLinks::Tell(absl::Time now) const {
  std::string text;
  for (const auto& [node, entry] : of_node_) {
    if (now - entry.last > (entry.last - entry.first > kIncident ? kTold : kIncident)) continue;
    absl::StrAppend(
        &text, text.empty() ? "connections stopped carrying anything and were replaced: " : ", ",
        entry.count, " with ", node, " (the last ",
        absl::FormatDuration(absl::Floor(now - entry.last, absl::Seconds(1)) + absl::Seconds(1)),
        " ago)");
  }
  if (!text.empty()) {
    absl::StrAppend(
        &text,
        "; either a process was paused, or a firewall or NAT between the nodes forgets them");
  }
  return text;
}

LinkKeeper::LinkKeeper(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
                       RegisterShell& shell)
    : self_(self),
      links_(links),
      gossip_(gossip),
      maps_(maps),
      shell_(shell),
      tasks_(self.log(), "membership task failed") {}

void LinkKeeper::Update() {
  std::set<std::string> wanted;
  for (const Member& member : gossip_.swim().Members()) {
    if (!member.IsHere() || member.id.name == self_.name() || member.rpc_address.empty()) continue;
    wanted.insert(member.id.name);
    links_.Want(member.id.name, member.rpc_address, member.id.boot);
  }
  if (maps_.map() != nullptr) {
    for (const NodeEntry& node : maps_.map()->nodes) {
      if (node.state == NodeState::kLeft || node.name == self_.name() || node.addresses.empty()) {
        continue;
      }
      if (wanted.insert(node.name).second) {
        links_.Want(node.name, node.addresses.front(), node.boot);
      }
    }
  }
  for (const std::string& node : links_.wanted()) {
    if (!wanted.contains(node)) links_.Forget(node);
  }
  std::erase_if(failed_, [&](const auto& entry) { return !wanted.contains(entry.first); });
}

// Measures the round trip. If the node is a voter, the result decides how long to wait for its
// answer before the next voter is asked (P2.7).
void LinkKeeper::OnDialedUp(const std::string& node) {
  failed_.erase(node);
  const absl::Time sent = self_.Now();
  tasks_.add(links_.Probe(node, kRoundTripLimit).then([this, node, sent](auto probed) {
    if (!probed.nonce.IsZero()) shell_.SetRoundTrip(node, self_.Now() - sent);
  }));
}

// One failed dial is no evidence, because it may have begun during a network partition that has
// just ended. Nor are several within a short time: the port of a process that has just died refuses
// many dials before gossip suspects it.
bool LinkKeeper::OnDialFailed(const std::string& node, DialOutcome outcome) {
  const auto member = gossip_.swim().Find(node);
  const bool network = outcome != DialOutcome::kConnected && outcome != DialOutcome::kLocalFailure;
  if (!member || member->state != MemberState::kAlive || !network) {
    failed_.erase(node);
    return false;
  }
  const absl::Time now = self_.Now();
  const absl::Duration connect = self_.options.times.connect;
  FailedDials& dials = failed_.try_emplace(node, FailedDials{now}).first->second;
  const bool heard = outcome == DialOutcome::kTimedOut &&
                     gossip_.swim().LastSignOf(node, member->id.nonce) > now - connect / 2;
  dials.heard = heard ? dials.heard + 1 : 0;
  if (now - dials.since < connect) return false;
  if (!std::exchange(dials.lasting, true)) {
    self_.log().Warning("a node answers gossip, but no link to it comes up",
                        {{"name", node}, {"advice", "look for a wrong MTU or a firewall"}});
  }
  return true;
}

bool LinkKeeper::IsUnlinked(const std::string& node) const {
  const auto dials = failed_.find(node);
  // One such dial may have begun in a partition that has ended since.
  return dials != failed_.end() && dials->second.heard > 1 && dials->second.lasting;
}

std::string LinkKeeper::Trouble() const {
  std::vector<std::string> nodes;
  for (const auto& [node, dials] : failed_) {
    const auto member = gossip_.swim().Find(node);
    if (dials.lasting && dials.heard == 0 && member && member->IsHere()) nodes.push_back(node);
  }
  if (nodes.empty()) return silent_.Tell(self_.Now());
  return absl::StrCat("it gets no connection to ", absl::StrJoin(nodes, ", "),
                      ", which other nodes reach, so calls between them cannot pass; look at the "
                      "network between them");
}

void LinkKeeper::OnProbe(const Introduction& peer, control::ProbeAnswer::Builder out) {
  WriteId(self_.nonce, out.initNonce());
  const Introduction* back = links_.PeerOf(peer.node);
  out.setReachesAsker(back != nullptr && back->nonce == peer.nonce);
  out.initPadding(kFullPacketBytes);
}

void LinkKeeper::OnSilent(const std::string& node) {
  // If one end is marked down, the map already says what is wrong.
  for (const std::string& end : {node, self_.name()}) {
    const NodeEntry* entry = maps_.map() == nullptr ? nullptr : maps_.map()->FindNode(end);
    if (entry != nullptr && entry->state == NodeState::kDown) return;
  }
  silent_.Add(self_.Now(), node);
}

}  // namespace troupe
