#include "troupe/membership/service/link_keeper.h"

#include <set>

#include "troupe/membership/control.capnp.h"
#include "troupe/membership/map/codec_parts.h"
#include "troupe/rpc/full_packet.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr absl::Duration kRoundTripLimit = absl::Seconds(5);

}  // namespace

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
  std::erase_if(unlinked_, [&](const std::string& node) { return !wanted.contains(node); });
}

// Measures the round trip. If the node is a voter, the result decides how long to wait for its
// answer before the next voter is asked (P2.7).
void LinkKeeper::OnDialedUp(const std::string& node) {
  unlinked_.erase(node);
  const absl::Time sent = self_.Now();
  tasks_.add(links_.Probe(node, kRoundTripLimit)
                 .then([this, node, sent](kj::Own<Frame>) {
                   shell_.SetRoundTrip(node, self_.Now() - sent);
                 })
                 .catch_([](kj::Exception&&) {}));
}

// Datagrams that arrived during the dial show that the node runs and that small packets pass.
void LinkKeeper::OnDialFailed(const std::string& node, DialOutcome outcome) {
  const auto member = gossip_.swim().Find(node);
  const bool heard = member && gossip_.swim().LastSignOf(node, member->id.nonce) >
                                   self_.Now() - self_.options.times.connect / 2;
  if (!heard || outcome != DialOutcome::kTimedOut) {
    if (!member || !member->IsHere() || outcome != DialOutcome::kTimedOut) unlinked_.erase(node);
  } else if (unlinked_.insert(node).second) {
    self_.log().Warning("a node answers gossip, but no link to it comes up",
                        {{"name", node}, {"advice", "look for a wrong MTU or a firewall"}});
  }
}

void LinkKeeper::OnProbe(LinkNumber from, const Introduction& peer, Frame& frame) {
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<control::LinkProbeAnswer>();
  out.setNumber(frame.header<control::LinkProbe>().getNumber());
  WriteId(self_.nonce, out.initNonce());
  const Introduction* back = links_.PeerOf(peer.node);
  out.setReachesAsker(back != nullptr && back->nonce == peer.nonce);
  FillPacket(message);
  links_.Answer(from, control::KIND_LINK_PROBE_ANSWER, message);
}

void LinkKeeper::OnSilent(const std::string& node) {
  // If one end is fenced, the map already says what is wrong.
  for (const std::string& end : {node, self_.name()}) {
    const NodeEntry* entry = maps_.map() == nullptr ? nullptr : maps_.map()->FindNode(end);
    if (entry != nullptr && entry->state == NodeState::kFenced) return;
  }
  silent_.Add(self_.Now(), node);
}

}  // namespace troupe
