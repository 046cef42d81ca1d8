#include "troupe/membership/links/control_links.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/rpc/full_packet.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/runtime/tls/strangers.h"

namespace troupe {
namespace {

namespace control = wire::control;

// How many links this node accepts. That is twice the largest number of nodes in a cluster, because
// the old link of a restarted node may still be there.
constexpr size_t kAcceptedMax = 8192;
constexpr size_t kOperatorsMax = 64;        // How many links of operators this node accepts.
constexpr uint32_t kOperatorCallsMax = 16;  // Open calls on one link. `troupe` makes only one.

bool IsNode(const Link& link) { return link.peer().role == Role::kNode; }

}  // namespace

ControlLinks::ControlLinks(Self& self, Watcher& watcher)
    : self_(self),
      watcher_(watcher),
      pool_(std::make_unique<LinkPool>(
          self.host, LinkKind::kControl, 0, [&self] { return self.Introduce(); },
          static_cast<LinkPool::Watcher&>(*this), self.options.times.connect)) {}

ControlLinks::~ControlLinks() noexcept(false) = default;

// ---- Links that others dialed.

void ControlLinks::Accept(kj::Own<Link> link) {
  if (accepted_.size() >= kAcceptedMax) {
    StrangerLog(self_.host)
        .Warning("control link refused: too many", {{"links", accepted_.size()}});
    return;
  }
  // Clients that may not act as operators have a limit of their own, so that they cannot use up the
  // links of operators.
  const auto operates = [&judge = self_.options.why_no_operator](const Link& one) {
    return !judge || judge(one.peer().certificate).empty();
  };
  const auto competes = [&](const auto& entry) {
    return !IsNode(*entry.second) && operates(*entry.second) == operates(*link);
  };
  if (IsNode(*link)) {
    DropOlder(link->peer());
  } else if (std::ranges::count_if(accepted_, competes) >= static_cast<ptrdiff_t>(kOperatorsMax)) {
    StrangerLog(self_.host)
        .Warning("control link refused: too many clients", {{"limit", kOperatorsMax}});
    return;
  }
  Link& started = *link;
  accepted_[++last_link_] = kj::mv(link);
  started.rpc().Serve(watcher_.ServerFor(last_link_, started.peer()),
                      IsNode(started) ? kRpcCallsMax : kOperatorCallsMax);
  started.Start(*this);
  if (IsNode(started)) watcher_.OnPeer(started.peer());
}

// If the peer's node was restarted, drops the links of its older processes (P1.6).
void ControlLinks::DropOlder(const Introduction& peer) {
  for (auto it = accepted_.begin(); it != accepted_.end();) {
    const auto at = it++;
    const Introduction& other = at->second->peer();
    if (other.node != peer.node || other.nonce == peer.nonce || other.boot >= peer.boot) continue;
    const LinkNumber number = at->first;
    accepted_.erase(at);
    watcher_.OnAskerGone(number);
  }
}

void ControlLinks::VoidReplaced(const ClusterState& before, const ClusterState& map) {
  for (auto it = accepted_.begin(); it != accepted_.end();) {
    const auto at = it++;
    const Introduction& peer = at->second->peer();
    const NodeEntry* node = map.FindNode(peer.node);
    if (node == nullptr || node->nonce == peer.nonce) continue;
    const NodeEntry* old = before.FindNode(peer.node);
    const bool was = old != nullptr && old->nonce == peer.nonce;
    if (!was && (peer.boot == 0 || peer.boot >= node->boot)) continue;
    const LinkNumber number = at->first;
    Retire(kj::mv(at->second));
    accepted_.erase(at);
    watcher_.OnAskerGone(number);
  }
}

// Destroys the link later, because the link may be in use now: the cluster map that shows the peer
// as replaced may have arrived on this very link.
void ControlLinks::Retire(kj::Own<Link> link) {
  retired_.push_back(kj::mv(link));
  sweep_.Request();
}

LinkNumber ControlLinks::NumberOf(const Link& link) const {
  for (const auto& [number, accepted] : accepted_) {
    if (accepted.get() == &link) return number;
  }
  return 0;
}

void ControlLinks::OnFrame(Link& link, Frame& frame) {
  if (NumberOf(link) == 0) return;
  if (IsNode(link)) watcher_.OnTraffic(link.peer());
  if (frame.kind() == wire::KIND_RPC) return link.rpc().Take(frame);
  KJ_REQUIRE(IsNode(link), "a client may send only the requests of an operator on a control link",
             frame.kind());
  watcher_.OnNotice(link.peer(), frame);
}

void ControlLinks::OnEnd(Link& link, LinkEnd end, std::string detail) {
  const LinkNumber number = NumberOf(link);
  if (number == 0) return;
  if (end == LinkEnd::kMalformed) {
    StrangerLog(self_.host)
        .Warning("control link ended", {{"peer", link.peer().node}, {"reason", detail}});
  } else if (end == LinkEnd::kSilent) {  // No warning: the node that dialed the link logs one.
    StrangerLog(self_.host)
        .Info("control link ended", {{"peer", link.peer().node}, {"reason", detail}});
  }
  const bool is_node = IsNode(link);
  const Introduction peer = link.peer();
  accepted_.erase(number);
  watcher_.OnAskerGone(number);
  if (is_node) watcher_.OnLost(peer, end);
}

// ---- Links that we dialed.

void ControlLinks::Want(const std::string& node, const std::string& address, Boot boot) {
  pool_->Want(node, address, boot);
  if (pool_->Find(node) == nullptr) dialed_.erase(node);
}

void ControlLinks::Forget(const std::string& node) {
  pool_->Forget(node);
  dialed_.erase(node);
}

const Introduction* ControlLinks::PeerOf(const std::string& node) {
  auto it = dialed_.find(node);
  return it == dialed_.end() ? nullptr : &it->second;
}

bool ControlLinks::HasLinkOf(const std::string& node, const Id128& nonce) {
  const Introduction* dialed = PeerOf(node);
  if (dialed != nullptr && dialed->nonce == nonce) return true;
  for (const auto& [number, link] : accepted_) {
    if (IsNode(*link) && link->peer().node == node && link->peer().nonce == nonce) return true;
  }
  return false;
}

bool ControlLinks::IsDialed() const {
  return std::ranges::any_of(accepted_, [](const auto& entry) { return IsNode(*entry.second); });
}

void ControlLinks::Send(const std::string& node, uint16_t kind, capnp::MessageBuilder& header) {
  if (Link* link = pool_->Find(node)) link->Send(kind, header);
}

control::Peer::Client ControlLinks::To(const std::string& node) {
  if (Link* link = pool_->Find(node)) return link->rpc().Remote<control::Peer>();
  return Disconnected(absl::StrCat("there is no control link to ", node));
}

void ControlLinks::OnLinkUp(const std::string& node, Link& link) {
  dialed_[node] = link.peer();
  watcher_.OnPeer(link.peer());
  watcher_.OnDialedUp(node);
}

void ControlLinks::OnLinkFrame(const std::string&, Link& link, Frame& frame) {
  watcher_.OnTraffic(link.peer());
  if (frame.kind() == wire::KIND_RPC) link.rpc().Take(frame);
}

void ControlLinks::OnLinkDown(const std::string& node, const LinkLoss& loss) {
  if (loss.replaced) {
    dialed_.erase(node);
    return;
  }
  auto it = dialed_.find(node);
  if (it == dialed_.end()) return watcher_.OnDialFailed(node, loss);
  const Introduction peer = std::move(it->second);
  dialed_.erase(it);
  if (loss.end == LinkEnd::kSilent) {
    self_.log().Warning("control link replaced", {{"peer", node}, {"reason", loss.detail}});
  }
  watcher_.OnLost(peer, loss.end);
}

kj::Promise<ControlLinks::Probed> ControlLinks::Probe(const std::string& node,
                                                      absl::Duration limit) {
  auto request = To(node).probeRequest();
  request.initPadding(kFullPacketBytes);
  return Call(node, request, limit)
      .then([](auto&& in) {
        return Probed{ReadId(in.getNonce()), in.getReachesAsker()};
      })
      .catch_([](kj::Exception&&) { return Probed(); });
}

kj::Promise<Visit> ControlLinks::ProbeAddress(const std::string& address, absl::Duration limit) {
  return VisitAddress(self_.host, address, self_.Introduce(), limit, [](Link& link) {
    return link.rpc().Remote<control::Peer>().probeRequest().send().ignoreResult();
  });
}

}  // namespace troupe
