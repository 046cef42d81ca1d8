#include "troupe/rpc/link_pool.h"

#include <algorithm>

#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

constexpr Backoff kDialAgain{absl::Milliseconds(10), absl::Seconds(1)};
constexpr int kHurriedRefusalsMax = 8;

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
  if (peer.link.get() != nullptr) retired_links_.add(kj::mv(peer.link));
  retired_tasks_.add(kj::mv(peer.task));
  peer.task = nullptr;
  peer.dial = 0;
  peer.waits = false;
  sweep_.Request();
}

void LinkPool::Hurry(const std::string& node) {
  auto it = peers_.find(node);
  if (it == peers_.end() || !it->second->waits || it->second->refusals > kHurriedRefusalsMax)
    return;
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
  if (failed)
    return Lost(node, {.dial = dialed.outcome, .refused = dialed.refused, .detail = dialed.detail});
  peer.backoff = absl::ZeroDuration();
  peer.link = kj::mv(dialed.link);
  auto& link = *peer.link;
  link.Start(*this);
  watcher_.OnLinkUp(node, link);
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

void LinkPool::OnFrame(Link& link, kj::Own<Frame> frame) {
  if (const auto* node = KeyOf(link)) {
    // Copies the name, because the watcher may call Forget(), which destroys `*node`.
    const std::string key = *node;
    watcher_.OnLinkFrame(key, link, kj::mv(frame));
  }
}

void LinkPool::OnEnd(Link& link, LinkEnd end, std::string detail) {
  const auto* node = KeyOf(link);
  if (node == nullptr) return;  // The link was replaced or forgotten meanwhile.
  const std::string key = *node;
  retired_links_.add(kj::mv(peers_.at(key)->link));
  sweep_.Request();
  LinkLoss loss;
  loss.was_up = true;
  loss.end = end;
  loss.detail = std::move(detail);
  Lost(key, std::move(loss));
}

}  // namespace troupe
