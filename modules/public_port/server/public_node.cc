#include "troupe/public_port/server/public_node.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_join.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/node/public_files.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/actors/program/ready_line.h"
#include "troupe/actors/worker/arrivals.h"
#include "troupe/actors/worker/top_entry.h"
#include "troupe/membership/membership.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

// The control loop also gossips, so a flood of connections must leave it time.
constexpr size_t kAcceptsPerMillisecond = 32;
constexpr auto kPublicDrainLimit = 5 * kj::SECONDS;  // A client retries a longer call elsewhere.
constexpr size_t kPublicConnectionBytes = 24 << 10;  // Twice as many with TLS.
// The system would buffer megabytes for each client that does not read, where no limit sees them.
constexpr int kUnsentBytesOfSystem = 64 << 10;
constexpr size_t kToldOfAddressPerSecond = 10;

// The refusals that can hit others than the one who has caused them. One user who is over its own
// rate is no trouble of the cluster.
constexpr PublicReason kTurningAway[] = {
    PublicReason::kPortFull,    PublicReason::kEvicted,
    PublicReason::kBuffers,     PublicReason::kSubscriptionsFull,
    PublicReason::kAddressRate, PublicReason::kAddressConnections};
constexpr absl::Duration kTurningAwayShownFor = absl::Seconds(30);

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

// Answers one request with `why`, unless it is a check of a load balancer.
kj::Promise<void> AnswerWithoutSeat(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                                    HttpReply why, HttpReply of_ready) {
  auto http =
      kj::heap<HttpConnection>(timer, nullptr, kj::mv(stream), HttpSizes{.head_bytes = 16 << 10});
  auto served =
      http->Serve([&request = http->request(), why, of_ready]() -> kj::Promise<HttpReply> {
        request.closes = true;
        if (HasPath(request, "/health")) return Healthy();
        return HttpReply(HasPath(request, "/ready") ? of_ready : why);
      });
  return kj::mv(served).AsPromise().attach(kj::mv(http));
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
  for (size_t i = 0; i < node_.workers().size(); ++i) {
    Post(i, [&shared = *shared_](PublicSlot& slot) {
      slot.server = std::make_unique<PublicServer>(*slot.parts, shared);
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

// The connections get at most half of the node's memory. They stay a little below their bound for
// file descriptors, because a new connection needs its descriptor before an evicted one is closed.
size_t PublicNode::ConnectionsMax() const {
  const PublicPortOptions& options = shared_->options;
  const uint64_t memory = node_.workers().memory().limit_bytes();
  const size_t each = kPublicConnectionBytes * (options.cert.empty() ? 1 : 2);
  const uint64_t files = node_.workers().files().OfPublic() / 16 * 15;
  return std::min<uint64_t>({options.limits.connections, files - std::min(files, other_files_),
                             memory == 0 ? UINT64_MAX : memory / 2 / each});
}

void PublicNode::HandOver(Accepted accepted) {
  NodeWorkers& workers = node_.workers();
  const auto& blocked = workers.blocked();
  if (!serves_ || drains_ || std::ranges::count(blocked, "") == 0)
    return TurnAway(kj::mv(accepted), NotReady());
  // The system hands out the lowest free descriptor, so all below this one are in use.
  const uint64_t descriptor = FileBudget::DescriptorOf(*accepted.stream);
  const size_t open = shared_->limits.figures().connections;
  other_files_ = std::max(other_files_, descriptor - std::min<uint64_t>(descriptor, open));
  size_t room = ConnectionsMax();
  // While memory is full the port does not grow, but a few users can still come to read and erase.
  if (workers.memory().level() >= MemoryLevel::kFull) room = std::clamp(open, room / 16, room);

  const std::string peer = accepted.peer_address;
  using enum PublicLimits::Peer;
  auto seated = shared_->limits.Accept(host_.clock().Now(), shared_->proxies.ClientOf(peer),
                                       shared_->proxies.Has(peer) ? kProxy : kClient, room);
  if (seated.refusal) return TurnAway(kj::mv(accepted), *seated.refusal);
  if (descriptor >= workers.files().OfPublic())
    return TurnAway(kj::mv(accepted), PublicLimits::PortFull(room));
  if (descriptor != 0) {
    ::setsockopt(static_cast<int>(descriptor), IPPROTO_TCP, TCP_NOTSENT_LOWAT,
                 &kUnsentBytesOfSystem, sizeof kUnsentBytesOfSystem);
  }
  host_.services().Get<PublicFiles>(host_).open = shared_->limits.figures().connections;
  do {
    last_worker_ = (last_worker_ + 1) % blocked.size();
  } while (!blocked[last_worker_].empty());
  // The worker's inbox may outlive the node, so the seat keeps its limits alive.
  Seat& seat = *seated.seat;
  auto owned = kj::attachRef(seat, std::move(seated.seat)).attach(kj::cp(shared_));
  auto take = [stream = host_.network().Detach(kj::mv(accepted.stream)), peer,
               seat = kj::mv(owned)](PublicSlot& slot) mutable {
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
  const Owner owner("", shared_->proxies.ClientOf(accepted.peer_address));
  const HttpReply why = refusals_.Refuse(refusal, {.address = owner.address()});
  // An answer costs this loop more than a worker's, so a flood of connections gets only a few.
  if (refusal.reason == PublicReason::kAddressRate) {
    const Rate rate = Rate::PerSecond(kToldOfAddressPerSecond);
    if (told_.Wait(host_.clock().Now(), owner.text(), rate) > absl::ZeroDuration()) return;
    told_.Charge(host_.clock().Now(), owner.text(), rate, 1);
  }
  // A full port is still ready. If all nodes were full, a load balancer would otherwise drop them
  // all, with the users that they serve.
  const bool is_ready = refusal.reason != PublicReason::kNotReady && shared_->ready;
  auto told =
      shared_->Open(host_, kj::mv(accepted.stream))
          .then([this, why, is_ready](kj::Own<kj::AsyncIoStream> stream) {
            return AnswerWithoutSeat(host_.timer(), kj::mv(stream), why,
                                     is_ready ? HttpReply{.body = R"({"status":"ready"})"} : why);
          });
  auto evicted = kj::newPromiseAndFulfiller<void>();
  auto share = kj::heap<Shares::Share>(
      being_told_, owner, 1, [&end = *evicted.fulfiller](Shares::Cause) { end.fulfill(); });
  if (being_told_.total() > FileBudget::kPublicTurnedAway) being_told_.EvictFromLargest();
  tasks_.add(told.exclusiveJoin(kj::mv(evicted.promise))
                 .attach(kj::mv(share), kj::mv(evicted.fulfiller))
                 .catch_([](kj::Exception&&) {}));
}

// Keeps the workers informed, so that the public never makes them ask this loop.
Task<void> PublicNode::Watch() {
  for (;;) {
    const std::string why = serves_ && !drains_ ? node_.WhyNotReady() : "";
    shared_->ready = serves_ && !drains_ && why.empty();
    // The public does not learn the reason from /ready.
    if (std::exchange(why_not_ready_, why) != why && !why.empty())
      host_.log().Info("the public port asks load balancers to avoid this node", {{"why", why}});
    shared_->in_cluster = serves_ && IsInCluster(node_);
    // The public gets as much again as the cluster's clients.
    shared_->limits.SetBytesMax(node_.workers().memory().buffers().most_bytes);
    other_files_ -= other_files_ / 16;  // They may have been closed. HandOver() corrects this.
    host_.services().Get<PublicFiles>(host_).open = shared_->limits.figures().connections;
    CountTurnedAway();
    auto pause = host_.timer().afterDelay(500 * kj::MILLISECONDS);
    co_await pause;
  }
}

// Once a node has keys, it keeps them while the provider is down. So only a node that has started
// during such an outage lacks them, and the others can serve its users.
std::string PublicNode::WhyNotReady() const {
  if (const SharedMap map = node_.membership().map();
      map != nullptr && HasBanList(*map) && shared_->workers_with_bans < node_.workers().size())
    return "this node has not read the list of bans yet";
  const PublishedKeys* keys = shared_->users.published();
  if (keys == nullptr || keys->HasSucceeded(1)) return "";
  return "this node has not got the keys of users yet (setting public-jwt-keys)";
}

void PublicNode::CountTurnedAway() {
  const absl::Time now = host_.clock().Now();
  for (const PublicReason reason : kTurningAway) {
    Episode& episode = turned_away_[reason];
    const uint64_t count = shared_->refused.by_reason[static_cast<size_t>(reason)];
    if (now - episode.last > kTurningAwayShownFor) episode.before = episode.count;
    if (std::exchange(episode.count, count) != count) episode.last = now;
  }
}

std::string PublicNode::WhoIsTurnedAway() const {
  std::vector<std::string> reasons;
  for (const auto& [reason, episode] : turned_away_) {
    if (episode.count == episode.before) continue;
    reasons.push_back(absl::StrCat(NameOf(reason), " ", episode.count - episode.before,
                                   " times (setting ", SettingOf(reason), ")"));
  }
  if (reasons.empty()) return "";
  return absl::StrCat("the public port turns clients away: ", absl::StrJoin(reasons, ", "),
                      "; the log names them");
}

void PublicNode::AddStatus(StatusOfNode& status) const {
  users_.AddStatus(status);
  AppendNotice(status, WhoIsTurnedAway());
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
