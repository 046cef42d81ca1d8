#include "troupe/public_port/server/public_node.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/node/public_files.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/actors/program/ready_line.h"
#include "troupe/actors/worker/arrivals.h"
#include "troupe/actors/worker/top_entry.h"
#include "troupe/membership/membership.h"

namespace troupe {
namespace {

// The control loop also gossips, so a flood of connections must leave it time.
constexpr size_t kAcceptsPerMillisecond = 32;
constexpr auto kPublicDrainLimit = 5 * kj::SECONDS;  // A client retries a longer call elsewhere.
constexpr size_t kPublicConnectionBytes = 24 << 10;  // Twice as many with TLS.

// A node that drains keeps its sockets: if they all moved while its shards do, both would crawl.
bool IsInCluster(NodeSelf& node) {
  const SharedMap map = node.membership().map();
  return map != nullptr && map->IsAlive(node.boot()) && !node.membership().IsStranded();
}

// Adds numbers to the node's status, for the dashboard and `troupe status --json`.
void AddFigures(const std::vector<std::pair<std::string, uint64_t>>& figures,
                StatusOfNode& status) {
  const auto before = status.frame.disownTop();
  unsigned next = before.getReader().size();
  auto all = status.frame.initTop(next + static_cast<unsigned>(figures.size()));
  for (unsigned i = 0; i < next; ++i) all.setWithCaveats(i, before.getReader()[i]);
  for (const auto& [name, value] : figures) {
    auto entry = all[next++];
    entry.setKind(static_cast<uint8_t>(TopEntry::Kind::kFigure));
    entry.setName(name.c_str());
    entry.setValue(value);
  }
}

kj::Promise<void> WhenZero(kj::Timer& timer, const std::atomic<size_t>& count) {
  if (count == 0) return kj::READY_NOW;
  return timer.afterDelay(10 * kj::MILLISECONDS).then([&timer, &count] {
    return WhenZero(timer, count);
  });
}

}  // namespace

PublicNode::PublicNode(NodeSelf& node, const PublicPortOptions& options)
    : node_(node),
      host_(node.machine().control()),
      users_(node.machine(), node.registry(), options.users),
      shared_(new PublicShared{options, users_}) {
  if (!options.cert.empty()) {
    auto tls = ServerTls::Open(options.cert, options.key);
    if (!tls.ok())
      Throw(Failed(absl::StrCat(tls.status().message(), " (settings public-cert and public-key)")));
    shared_->tls = *std::move(tls);
    tasks_.add(shared_->tls->Follow(host_));
  }
  auto listener = host_.network().Listen(options.listen);
  if (!listener.ok())
    Throw(Failed(absl::StrCat(listener.status().message(), " (setting public-listen)")));
  listener_ = kj::mv(*listener);
  const std::string url = (options.cert.empty() ? "http://" : "https://") + listener_->address();
  host_.log().Info("the public port is open",
                   {{"url", url}, {"connections_max", ConnectionsMax()}});
  host_.services().Get<ReadyLine>(host_).fields.emplace_back("public", url);
  if (options.on_listening != nullptr) options.on_listening(listener_->address());
  tasks_.add(AcceptAll().AsPromise());
  tasks_.add(Watch().AsPromise());
}

void PublicNode::Post(size_t worker, kj::Function<void(PublicSlot&)> work) {
  Host& host = node_.machine().worker(worker);
  host.PostControl([&host, work = kj::mv(work)]() mutable {
    if (auto& slot = host.services().Get<PublicSlot>(host); slot.parts) work(slot);
  });
}

void PublicNode::OnMap(const SharedMap&, const Introduction&) {
  shared_->ready = node_.WhyNotReady().empty();
  shared_->in_cluster = IsInCluster(node_);
  if (std::exchange(serves_, true)) return;
  const size_t strangers = std::max<size_t>(ConnectionsMax() / 2 / node_.workers().size(), 8);
  for (size_t i = 0; i < node_.workers().size(); ++i) {
    Post(i, [&shared = *shared_, strangers](PublicSlot& slot) {
      slot.server = std::make_unique<PublicServer>(*slot.parts, shared, strangers);
    });
  }
}

kj::Promise<void> PublicNode::Drain() {
  drains_ = true;
  if (!serves_) return kj::READY_NOW;
  const auto open = std::make_shared<std::atomic<size_t>>(node_.workers().size());
  for (size_t i = 0; i < node_.workers().size(); ++i)
    Post(i, [open](PublicSlot& slot) { slot.server->Drain([open] { --*open; }); });
  return WhenZero(host_.timer(), *open)
      .exclusiveJoin(host_.timer().afterDelay(kPublicDrainLimit))
      .attach(kj::cp(open));
}

// Accepts on one loop for all workers, because only this loop knows which of them are blocked.
Task<void> PublicNode::AcceptAll() {
  for (size_t count = 1;; ++count) {
    auto accepted = listener_->Accept().then([this](Accepted&& one) { HandOver(kj::mv(one)); });
    auto result = co_await Settled(accepted);
    if (!result.ok())
      host_.log().Debug("a public connection has ended", {{"reason", Words(result.error())}});
    if (count % kAcceptsPerMillisecond != 0) continue;
    auto pause = host_.timer().afterDelay(1 * kj::MILLISECONDS);
    co_await pause;
  }
}

// The connections get at most half of the node's memory.
size_t PublicNode::ConnectionsMax() const {
  const PublicPortOptions& options = shared_->options;
  const uint64_t memory = node_.workers().memory().limit_bytes();
  const size_t each = kPublicConnectionBytes * (options.cert.empty() ? 1 : 2);
  return std::min<uint64_t>({options.limits.connections, node_.workers().files().OfPublic(),
                             memory == 0 ? UINT64_MAX : memory / 2 / each});
}

void PublicNode::HandOver(Accepted accepted) {
  NodeWorkers& workers = node_.workers();
  const auto& blocked = workers.blocked();
  if (!serves_ || drains_ || std::ranges::count(blocked, "") == 0)
    return TurnAway(kj::mv(accepted), NotReady());
  const std::string peer = accepted.peer_address;
  const bool fits = FileBudget::DescriptorOf(*accepted.stream) < workers.files().OfPublic();
  // While memory is full, a few users can still come to read and erase.
  const size_t room = ConnectionsMax() / (workers.memory().level() < MemoryLevel::kFull ? 1 : 16);
  auto seated = shared_->limits.SeatAtPort(shared_->proxies.Has(peer) ? "" : CountedPart(peer),
                                           fits ? room : 0);
  if (seated.refusal) return TurnAway(kj::mv(accepted), *seated.refusal);
  host_.services().Get<PublicFiles>(host_).open = shared_->limits.figures().connections;
  do {
    last_worker_ = (last_worker_ + 1) % blocked.size();
  } while (!blocked[last_worker_].empty());
  // The worker's inbox may outlive the node.
  auto take = [stream = host_.network().Detach(kj::mv(accepted.stream)), peer,
               seat = seated.seat.attach(kj::cp(shared_))](PublicSlot& slot) mutable {
    slot.server->Accept(kj::mv(stream), peer, kj::mv(seat));
  };
  Host& host = node_.machine().worker(last_worker_);
  Post(last_worker_, [&host, take = kj::mv(take)](PublicSlot& slot) mutable {
    Arrivals::Admit(host, [&slot, take = kj::mv(take)]() mutable {
      if (slot.server != nullptr) take(slot);
    });
  });
}

void PublicNode::TurnAway(Accepted accepted, const Refusal& refusal) {
  const HttpReply why = refusals_.Refuse(refusal, {.address = CountedPart(accepted.peer_address)});
  auto told = shared_->Open(host_, kj::mv(accepted.stream))
                  .then([this, why](kj::Own<kj::AsyncIoStream> stream) {
                    return AnswerEarly(host_.timer(), kj::mv(stream), why);
                  });
  tasks_.add(turned_away_.Run(accepted.peer_address, kj::mv(told)).catch_([](kj::Exception&&) {}));
}

// Keeps the workers informed, so that the public never makes them ask this loop.
Task<void> PublicNode::Watch() {
  for (uint64_t noted = 0;;) {
    const std::string why = serves_ && !drains_ ? node_.WhyNotReady() : "";
    shared_->ready = serves_ && !drains_ && why.empty();
    // The public does not learn the reason from /ready.
    if (std::exchange(why_not_ready_, why) != why && !why.empty())
      host_.log().Info("the public port asks load balancers to avoid this node", {{"why", why}});
    shared_->in_cluster = serves_ && IsInCluster(node_);
    shared_->room.most_bytes = node_.workers().memory().buffers().most_bytes.load();
    host_.services().Get<PublicFiles>(host_).open = shared_->limits.figures().connections;
    if (const uint64_t ended = shared_->room.ended; ended > noted) {
      refusals_.Note({PublicReason::kTooSlow, "slow transfers were ended to make room for others"},
                     {}, ended - noted);
      noted = ended;
    }
    auto pause = host_.timer().afterDelay(500 * kj::MILLISECONDS);
    co_await pause;
  }
}

// Once a node has keys, it keeps them while the provider is down. So only a node that has started
// during such an outage lacks them, and the others can serve its users.
std::string PublicNode::WhyNotReady() const {
  const PublishedKeys* keys = shared_->users.published();
  if (keys == nullptr || keys->HasSucceeded(1)) return "";
  return "this node has not got the keys of users yet (setting public-jwt-keys)";
}

void PublicNode::AddStatus(StatusOfNode& status) const {
  users_.AddStatus(status);
  const OnlineUsers::Figures online = shared_->online.figures();
  const auto port = shared_->limits.figures();
  std::vector<std::pair<std::string, uint64_t>> figures = {
      {"public_sockets", online.sockets},
      {"public_users", online.users},
      {"public_connections", port.connections},
      {"public_connections_max", ConnectionsMax()},
      {"public_requests", port.requests}};
  for (size_t i = 0; i < kPublicReasons; ++i) {
    if (const uint64_t times = shared_->refused.by_reason[i]; times > 0)
      figures.emplace_back(absl::StrCat("public_refused:", NameOf(static_cast<PublicReason>(i))),
                           times);
  }
  AddFigures(figures, status);
}

void PublicNode::AddMetrics(MetricsText& out) const {
  const PublicLimits::Figures figures = shared_->limits.figures();
  out.Add("troupe_public_connections", "gauge", "Open connections of the public port.",
          static_cast<double>(figures.connections));
  out.Add("troupe_public_connections_max", "gauge",
          "How many the settings, files and memory allow.", static_cast<double>(ConnectionsMax()));
  out.Add("troupe_public_requests_total", "counter", "Requests within the limits of rate.",
          static_cast<double>(figures.requests));
  const OnlineUsers::Figures online = shared_->online.figures();
  out.Add("troupe_public_sockets", "gauge", "WebSockets whose clients have said hello.",
          static_cast<double>(online.sockets));
  out.Add("troupe_public_users", "gauge", "Users with a token who have a WebSocket to this node.",
          static_cast<double>(online.users));
  out.Add("troupe_public_ready", "gauge", "1 if /ready of the public port says yes, else 0.",
          shared_->ready ? 1 : 0);
  out.Begin("troupe_public_refused_total", "counter",
            "Requests and connections that the public port has refused or slowed down.");
  for (size_t i = 0; i < kPublicReasons; ++i) {
    out.Add({{"reason", NameOf(static_cast<PublicReason>(i))}},
            static_cast<double>(shared_->refused.by_reason[i]));
  }
}

}  // namespace troupe
