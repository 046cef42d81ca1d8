#include "troupe/membership/service/control_links.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/service/alarm.h"
#include "troupe/rpc/full_packet.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace control = wire::control;

// How many links this node accepts. That is twice the largest number of nodes in a cluster, because
// the old link of a restarted node may still be there.
constexpr size_t kAcceptedMax = 8192;
constexpr size_t kOperatorsMax = 64;  // How many links of clients this node accepts.
// How many calls may wait for answers. Each ends within seconds.
constexpr size_t kCallsMax = 16384;

bool IsNode(const Link& link) { return link.peer().role == Role::kNode; }

bool IsNumberedAnswer(uint16_t kind) {
  return kind == control::KIND_PUSH_PULL_ANSWER || kind == control::KIND_LINK_PROBE_ANSWER ||
         kind == control::KIND_MAP_ANSWER || kind == control::KIND_FOUNDING_ANSWER ||
         kind == control::KIND_SURVEY_ANSWER;
}

}  // namespace

ControlLinks::ControlLinks(Self& self, Watcher& watcher)
    : self_(self),
      watcher_(watcher),
      pool_(std::make_unique<LinkPool>(
          self.host, LinkKind::kControl, 0, [&self] { return self.Introduce(); },
          static_cast<LinkPool::Watcher&>(*this), self.options.times.connect)) {}

ControlLinks::~ControlLinks() noexcept(false) = default;

void ControlLinks::Close() {
  for (const auto& node : pool_->wanted()) Forget(node);
  accepted_.clear();
}

// ---- Links that others dialed.

void ControlLinks::Accept(kj::Own<Link> link) {
  if (accepted_.size() >= kAcceptedMax) {
    self_.log().Warning("control link refused: too many", {{"links", accepted_.size()}});
    return;
  }
  if (IsNode(*link)) {
    DropOlder(link->peer());
  } else if (std::ranges::count_if(accepted_, [](auto& it) { return !IsNode(*it.second); }) >=
             static_cast<ptrdiff_t>(kOperatorsMax)) {
    self_.log().Warning("control link refused: too many clients", {{"limit", kOperatorsMax}});
    return;
  }
  Link& started = *link;
  accepted_[++last_link_] = kj::mv(link);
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

void ControlLinks::OnFrame(Link& link, kj::Own<Frame> frame) {
  const LinkNumber number = NumberOf(link);
  if (number == 0) return;
  if (IsNode(link)) {
    watcher_.OnTraffic(link.peer());
  } else {
    KJ_REQUIRE(frame->kind() == control::KIND_OPERATOR,
               "a client may send only the requests of an operator on a control link",
               frame->kind());
  }
  watcher_.OnRequest(number, link.peer(), *frame);
}

void ControlLinks::OnEnd(Link& link, LinkEnd end, std::string detail) {
  const LinkNumber number = NumberOf(link);
  if (number == 0) return;
  if (end == LinkEnd::kMalformed) {
    self_.log().Warning("control link ended", {{"peer", link.peer().node}, {"reason", detail}});
  } else if (end == LinkEnd::kSilent) {  // No warning: the node that dialed the link logs one.
    self_.log().Info("control link ended", {{"peer", link.peer().node}, {"reason", detail}});
  }
  const bool is_node = IsNode(link);
  const Introduction peer = link.peer();
  accepted_.erase(number);
  watcher_.OnAskerGone(number);
  if (is_node) watcher_.OnLost(peer, end);
}

void ControlLinks::Answer(LinkNumber to, uint16_t kind, capnp::MessageBuilder& header) {
  auto it = accepted_.find(to);
  if (it != accepted_.end()) it->second->Send(kind, header);
}

// ---- Links that we dialed.

void ControlLinks::Want(const std::string& node, const std::string& address, Boot boot) {
  pool_->Want(node, address, boot);
  if (pool_->Find(node) == nullptr) Replaced(node);
}

void ControlLinks::Forget(const std::string& node) {
  pool_->Forget(node);
  Replaced(node);
}

// Call this after this node has itself closed the link that it dialed to `node`. Fails the calls
// that wait for answers on that link. Does not report the peer as lost.
void ControlLinks::Replaced(const std::string& node) {
  if (dialed_.erase(node) != 0) EndCallsTo(node);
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

bool ControlLinks::Send(const std::string& node, uint16_t kind, capnp::MessageBuilder& header) {
  Link* link = pool_->Find(node);
  if (link == nullptr) return false;
  link->Send(kind, header);
  return true;
}

void ControlLinks::OnLinkUp(const std::string& node, Link& link) {
  dialed_[node] = link.peer();
  watcher_.OnPeer(link.peer());
  watcher_.OnDialedUp(node);
}

void ControlLinks::OnLinkFrame(const std::string& node, Link& link, kj::Own<Frame> frame) {
  const Introduction peer = link.peer();
  watcher_.OnTraffic(peer);
  if (!IsNumberedAnswer(frame->kind())) return watcher_.OnAnswer(node, peer, *frame);
  auto it = calls_.find(frame->header<control::Numbered>().getNumber());
  if (it == calls_.end() || it->second.node != node) return;  // The call's time was up.
  auto fulfiller = kj::mv(it->second.fulfiller);
  calls_.erase(it);
  fulfiller->fulfill(kj::mv(frame));
}

void ControlLinks::OnLinkDown(const std::string& node, const LinkLoss& loss) {
  EndCallsTo(node);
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

void ControlLinks::EndCallsTo(const std::string& node) {
  for (auto it = calls_.begin(); it != calls_.end();) {
    auto at = it++;
    if (at->second.node != node) continue;
    auto fulfiller = kj::mv(at->second.fulfiller);
    calls_.erase(at);
    fulfiller->reject(Disconnected(absl::StrCat("the control link to ", node, " broke")));
  }
}

kj::Promise<kj::Own<Frame>> ControlLinks::Probe(const std::string& node, absl::Duration limit) {
  capnp::MallocMessageBuilder message;
  const uint64_t number = NextNumber();
  message.initRoot<control::LinkProbe>().setNumber(number);
  FillPacket(message);
  return Call(node, control::KIND_LINK_PROBE, number, message, limit);
}

kj::Promise<kj::Own<Frame>> ControlLinks::Call(const std::string& node, uint16_t kind,
                                               uint64_t number, capnp::MessageBuilder& header,
                                               absl::Duration limit) {
  if (calls_.size() >= kCallsMax) return Overloaded("too many control calls under way");
  if (!Send(node, kind, header)) {
    return Disconnected(absl::StrCat("there is no control link to ", node));
  }
  auto paf = kj::newPromiseAndFulfiller<kj::Own<Frame>>();
  calls_[number] = {node, kj::mv(paf.fulfiller)};
  auto late = self_.host.timer()
                  .afterDelay(KjWait(limit))
                  .then([node, limit]() -> kj::Promise<kj::Own<Frame>> {
                    return Overloaded(
                        absl::StrCat(node, " did not answer within ", absl::FormatDuration(limit)));
                  });
  return paf.promise.exclusiveJoin(kj::mv(late)).attach(kj::defer([this, number] {
    calls_.erase(number);
  }));
}

// ---- One call to an address.

class ControlLinks::OneCall final : private Link::Receiver {
 public:
  OneCall(kj::PromiseFulfiller<kj::Own<Frame>>& fulfiller, kj::Own<Link> link, uint16_t kind,
          capnp::MessageBuilder& header)
      : fulfiller_(fulfiller), link_(kj::mv(link)) {
    link_->Send(kind, header);
    link_->Start(*this);
  }

 private:
  void OnFrame(Link&, kj::Own<Frame> frame) override {
    if (IsNumberedAnswer(frame->kind())) fulfiller_.fulfill(kj::mv(frame));
  }
  void OnEnd(Link& link, LinkEnd, std::string detail) override {
    fulfiller_.reject(
        Disconnected(absl::StrCat("node ", link.peer().node, " ended the link: ", detail)));
  }

  kj::PromiseFulfiller<kj::Own<Frame>>& fulfiller_;
  kj::Own<Link> link_;
};

kj::Promise<ControlLinks::Visit> ControlLinks::ProbeAddress(const std::string& address,
                                                            absl::Duration limit) {
  auto message = kj::heap<capnp::MallocMessageBuilder>();
  message->initRoot<control::LinkProbe>().setNumber(NextNumber());
  return CallAddress(address, control::KIND_LINK_PROBE, kj::mv(message), limit);
}

kj::Promise<ControlLinks::Visit> ControlLinks::CallAddress(
    const std::string& address, uint16_t kind, kj::Own<capnp::MallocMessageBuilder> header,
    absl::Duration limit) {
  return CallAddress(address, kind, kj::mv(header), limit, self_.Introduce());
}

kj::Promise<ControlLinks::Visit> ControlLinks::CallAddress(
    const std::string& address, uint16_t kind, kj::Own<capnp::MallocMessageBuilder> header,
    absl::Duration limit, Introduction as) {
  auto call = [kind, header = kj::mv(header)](DialedLink&& dialed) mutable -> kj::Promise<Visit> {
    Visit visit;
    visit.dialed.outcome = dialed.outcome;
    visit.dialed.refused = dialed.refused;
    visit.problem = dialed.detail;
    if (dialed.link.get() == nullptr) return kj::mv(visit);
    visit.peer = dialed.link->peer();
    return kj::newAdaptedPromise<kj::Own<Frame>, OneCall>(kj::mv(dialed.link), kind, *header)
        .attach(kj::mv(header))
        .then([visit = kj::mv(visit)](kj::Own<Frame> answer) mutable {
          visit.answer = kj::mv(answer);
          return kj::mv(visit);
        });
  };
  auto late = self_.host.timer().afterDelay(KjWait(limit)).then([address, limit] {
    Visit visit;
    visit.dialed.outcome = DialOutcome::kTimedOut;
    visit.problem =
        absl::StrCat("no answer from ", address, " within ", absl::FormatDuration(limit));
    return visit;
  });
  return DialLink(self_.host, address, LinkKind::kControl, 0, std::move(as), limit)
      .then(kj::mv(call))
      .catch_([](kj::Exception&& e) {
        Visit visit;
        visit.dialed.outcome = DialOutcome::kConnected;
        visit.problem = Words(e);
        return visit;
      })
      .exclusiveJoin(kj::mv(late));
}

}  // namespace troupe
