#include "troupe/rpc/link_pool.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr Backoff kDialAgain{absl::Milliseconds(10), absl::Seconds(1)};
constexpr int kHurriedRefusalsMax = 8;
// How long a node's own address may stay silent before a relay is tried, too (RFC 8305).
constexpr absl::Duration kHeadStart = absl::Milliseconds(100);
// The pauses between dials of a node's own address while a relay serves. They are long, because no
// call waits for these dials, and usually none of them ever succeeds.
constexpr Backoff kDialBesideRelay{absl::Seconds(1), absl::Seconds(30)};

std::string BothTroubles(const std::string& direct, const std::string& detour) {
  return absl::StrCat(direct, direct.empty() || detour.empty() ? "" : "; ", detour);
}

}  // namespace

LinkPool::LinkPool(Host& host, LinkKind link_kind, uint16_t worker,
                   kj::Function<Introduction()> introduce, Watcher& watcher,
                   absl::Duration dial_limit)
    : host_(host),
      link_kind_(link_kind),
      worker_(worker),
      introduce_(kj::mv(introduce)),
      watcher_(watcher),
      dial_limit_(dial_limit) {}

LinkPool::~LinkPool() noexcept(false) = default;

void LinkPool::Want(const std::string& node, const std::string& address, Boot boot) {
  auto& peer = peers_[node];
  if (peer && peer->address == address && (boot == 0 || peer->boot == boot)) return;
  const bool learned_boot = peer && peer->address == address && peer->boot == 0;
  if (!peer) peer = std::make_unique<Peer>();
  // `boot` identifies one run of the node, so a new `boot` normally means a restart. But here the
  // earlier Want() had passed 0 (unknown). So only store the number, and keep the link.
  if (learned_boot) {
    peer->boot = boot;
    return;
  }
  if (peer->address != address) peer->route.reset();
  peer->address = address;
  peer->target = node == address ? "" : node;
  peer->boot = boot;
  Replace(node, "replaced by a newer run of the node");
}

void LinkPool::Replace(const std::string& node, const char* why) {
  Peer& peer = *peers_.at(node);
  const bool was_up = peer.link.get() != nullptr;
  Retire(peer);
  peer.backoff = absl::ZeroDuration();
  DialAfter(node, absl::ZeroDuration());
  DetourAfter(node, peer.route ? absl::ZeroDuration() : kHeadStart);
  if (!was_up) return;
  // Tells the watcher that the old link is down, because nobody will answer the requests that were
  // sent on it.
  watcher_.OnLinkDown(node, {.was_up = true, .replaced = true, .detail = why});
}

void LinkPool::Forget(const std::string& node) {
  auto it = peers_.find(node);
  if (it == peers_.end()) return;
  Retire(*it->second);
  peers_.erase(it);
}

void LinkPool::Retire(Peer& peer) {
  if (peer.link.get() != nullptr) RetireLink(peer);
  retired_tasks_.add(kj::mv(peer.task));
  peer.task = nullptr;
  peer.dial = 0;
  peer.waits = false;
  EndDetour(peer);
  sweep_.Request();
}

void LinkPool::RetireLink(Peer& peer) {
  ++links_ended_;
  reading_ = nullptr;
  retired_links_.add(kj::mv(peer.link));
  sweep_.Request();
}

void LinkPool::Hurry(const std::string& node) {
  auto it = peers_.find(node);
  if (it == peers_.end() || !it->second->waits || it->second->refusals > kHurriedRefusalsMax)
    return;
  if (it->second->link.get() != nullptr) return;
  it->second->backoff = absl::ZeroDuration();
  DialAfter(node, absl::ZeroDuration());
}

std::vector<std::string> LinkPool::wanted() const {
  std::vector<std::string> out;
  for (const auto& [node, peer] : peers_) out.push_back(node);
  return out;
}

bool LinkPool::HasLink() const {
  return std::any_of(peers_.begin(), peers_.end(),
                     [](const auto& entry) { return entry.second->link.get() != nullptr; });
}

Link* LinkPool::Find(std::string_view node) {
  auto it = peers_.find(node);
  return it == peers_.end() ? nullptr : it->second->link.get();
}

std::optional<Route> LinkPool::RouteTo(std::string_view node) const {
  auto it = peers_.find(node);
  return it == peers_.end() ? std::nullopt : it->second->route;
}

bool LinkPool::HasReachedDirectly(std::string_view node) const {
  const auto route = RouteTo(node);
  return route && route->is_direct();
}

bool LinkPool::IsRelay(std::string_view address) const {
  return std::ranges::any_of(peers_, [&](const auto& entry) {
    const auto& route = entry.second->route;
    return route && !route->is_direct() && route->address == address;
  });
}

LinkPool::Peer* LinkPool::Dialing(const std::string& node, uint64_t dial) {
  auto it = peers_.find(node);
  return it == peers_.end() || it->second->dial != dial ? nullptr : it->second.get();
}

// Dials `node` after `wait`. Drops the task of an earlier dial. That task is destroyed only on the
// next turn of the loop, because it may be running this code.
void LinkPool::DialAfter(const std::string& node, absl::Duration wait) {
  auto& peer = *peers_.at(node);
  const uint64_t dial = peer.dial = ++last_dial_;
  peer.waits = wait > absl::ZeroDuration();
  auto begin = wait > absl::ZeroDuration()
                   ? host_.timer().afterDelay(absl::ToInt64Microseconds(wait) * kj::MICROSECONDS)
                   : kj::evalLater([] {});
  retired_tasks_.add(kj::mv(peer.task));
  sweep_.Request();
  peer.task = begin
                  .then([this, node, dial]() -> kj::Promise<DialedLink> {
                    Peer* peer = Dialing(node, dial);
                    if (peer == nullptr) return kj::NEVER_DONE;
                    peer->waits = false;
                    auto ours = introduce_();
                    of_client_ = ours.role == Role::kClient;
                    ours.target = peer->target;
                    return DialLink(host_, peer->address, link_kind_, worker_, std::move(ours),
                                    dial_limit_);
                  })
                  .then([this, node, dial](DialedLink&& dialed) {
                    if (Dialing(node, dial) != nullptr) Dialed(node, kj::mv(dialed));
                  })
                  .eagerlyEvaluate([this](kj::Exception&& e) {
                    host_.log().Error("dialing failed", {{"error", Words(e)}});
                  });
}

void LinkPool::Dialed(const std::string& node, DialedLink&& dialed) {
  auto& peer = *peers_.at(node);
  const bool failed = dialed.link.get() == nullptr;
  peer.refusals = failed && dialed.outcome == DialOutcome::kConnected ? peer.refusals + 1 : 0;
  peer.trouble = dialed.detail;
  if (!failed) return Use(node, kj::mv(dialed.link), peer.address);
  if (peer.link.get() != nullptr) {
    peer.backoff = kDialBesideRelay.Next(peer.backoff);
    return DialAfter(node, peer.backoff);
  }
  using Reason = wire::Refusal::Reason;
  if (dialed.refused == Reason::WRONG_TARGET && HasReachedDirectly(node)) peer.route.reset();
  if (dialed.refused == Reason::BUSY && !peer.route) {
    EndDetour(peer);  // The node itself has answered.
  } else if (peer.detour.backoff == absl::ZeroDuration()) {
    DetourAfter(node, absl::ZeroDuration());  // No relay has been dialed yet.
  }
  Lost(node, {.dial = dialed.outcome,
              .refused = dialed.refused,
              .detail = BothTroubles(peer.trouble, peer.detour.trouble)});
}

void LinkPool::Use(const std::string& node, kj::Own<Link> link, Route route) {
  if (Find(node) != nullptr) {
    RetireLink(*peers_.at(node));
    const uint64_t dial = peers_.at(node)->dial;
    watcher_.OnLinkDown(node,
                        {.was_up = true, .replaced = true, .detail = "replaced by a direct link"});
    if (Dialing(node, dial) == nullptr) return;
  }
  auto& peer = *peers_.at(node);
  EndDetour(peer);
  peer.backoff = absl::ZeroDuration();
  peer.route = std::move(route);
  peer.link = kj::mv(link);
  peer.link->Start(*this);
  if (peer.target.empty()) {  // This is a new relay.
    for (const auto& [name, other] : peers_) {
      if (other->detour.dial == 0) DetourAfter(name, absl::ZeroDuration());
    }
  }
  watcher_.OnLinkUp(node, *peer.link);
}

// Tries a relay after `wait`, if `node` needs one. A node that was reached directly needs none. So
// when it dies, its clients do not burden the nodes that are taking over.
void LinkPool::DetourAfter(const std::string& node, absl::Duration wait) {
  auto& peer = *peers_.at(node);
  if (!of_client_ || peer.target.empty() || Find(node) != nullptr || HasReachedDirectly(node))
    return;
  const uint64_t dial = peer.detour.dial = ++last_dial_;
  retired_tasks_.add(kj::mv(peer.detour.task));
  sweep_.Request();
  peer.detour.task = host_.timer()
                         .afterDelay(ToKj(wait))
                         .then([this, node, dial] { return TryRelay(node, dial); })
                         .eagerlyEvaluate([this](kj::Exception&& e) {
                           host_.log().Error("dialing failed", {{"error", Words(e)}});
                         });
}

kj::Promise<void> LinkPool::TryRelay(const std::string& node, uint64_t dial) {
  Peer* peer = OnDetour(node, dial);
  if (peer == nullptr) return kj::READY_NOW;
  const Peer* relay = ChooseRelay(node);
  if (relay == nullptr) {
    EndDetour(*peer);
    return kj::READY_NOW;
  }
  peer->detour.backoff = kDialAgain.Next(peer->detour.backoff);
  auto ours = introduce_();
  ours.target = node;
  const Route route(relay->address, ours.cluster, node);
  // There are two handshakes, and the relay dials, too.
  return DialLink(host_, route, link_kind_, worker_, std::move(ours), 2 * dial_limit_)
      .then([this, node, dial, route](DialedLink&& dialed) {
        Peer* peer = OnDetour(node, dial);
        if (peer == nullptr) return;
        if (dialed.link.get() != nullptr) return Use(node, kj::mv(dialed.link), route);
        peer->detour.trouble = absl::StrCat("through ", route.address, ": ", dialed.detail);
        DetourAfter(node, peer->detour.backoff);
        watcher_.OnLinkDown(node, {.detail = BothTroubles(peer->trouble, peer->detour.trouble)});
      });
}

LinkPool::Peer* LinkPool::OnDetour(const std::string& node, uint64_t dial) {
  auto it = peers_.find(node);
  return it == peers_.end() || it->second->detour.dial != dial ? nullptr : it->second.get();
}

// The best relay is `node` itself under another address, because it has nothing to pass on.
const LinkPool::Peer* LinkPool::ChooseRelay(const std::string& node) {
  std::vector<const Peer*> relays;
  for (const auto& [address, peer] : peers_) {
    if (!peer->target.empty() || peer->link.get() == nullptr) continue;
    if (peer->link->peer().node == node) return peer.get();
    relays.push_back(peer.get());
  }
  return relays.empty() ? nullptr : relays[host_.random().Below(relays.size())];
}

void LinkPool::EndDetour(Peer& peer) {
  if (peer.detour.dial == 0) return;
  retired_tasks_.add(kj::mv(peer.detour.task));
  sweep_.Request();
  peer.detour = Detour();
}

void LinkPool::Lost(const std::string& node, LinkLoss loss) {
  auto& peer = *peers_.at(node);
  peer.backoff = kDialAgain.Next(peer.backoff);
  DialAfter(node, peer.backoff);
  // This call must come last, because the watcher may call Forget(), which destroys `peer`.
  watcher_.OnLinkDown(node, loss);
}

const std::string* LinkPool::KeyOf(const Link& link) const {
  for (const auto& [node, peer] : peers_) {
    if (peer->link.get() == &link) return &node;
  }
  return nullptr;
}

void LinkPool::OnFrame(Link& link, Frame& frame) {
  if (&link != reading_) {
    const auto* node = KeyOf(link);
    if (node == nullptr) return;
    reading_ = &link;
    reading_node_ = *node;
  }
  watcher_.OnLinkFrame(reading_node_, link, frame);
}

void LinkPool::OnEnd(Link& link, LinkEnd end, std::string detail) {
  const auto* node = KeyOf(link);
  if (node == nullptr) return;  // The link was replaced or forgotten meanwhile.
  const std::string key = *node;
  RetireLink(*peers_.at(key));
  peers_.at(key)->backoff = absl::ZeroDuration();
  DetourAfter(key, kDialAgain.Next(absl::ZeroDuration()));
  LinkLoss loss;
  loss.was_up = true;
  loss.end = end;
  loss.detail = std::move(detail);
  Lost(key, std::move(loss));
}

}  // namespace troupe
