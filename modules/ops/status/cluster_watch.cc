#include "troupe/ops/status/cluster_watch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_format.h"
#include "troupe/actors/client_access.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kLookEvery = absl::Milliseconds(50);
constexpr absl::Duration kAskNodeEvery = absl::Milliseconds(300);
constexpr absl::Duration kReportEvery = absl::Milliseconds(500);
// A silent node is reported after this time, so that people see it within a second.
constexpr absl::Duration kSilent = absl::Milliseconds(700);
constexpr absl::Duration kNodeLimit = absl::Seconds(2);

}  // namespace

ClusterWatch::ClusterWatch(Host& host, ClientOptions client, ClusterLog& log)
    : host_(host), client_(host, std::move(client)), log_(log), tasks_(host.log(), "watch failed") {
  tasks_.add(Run());
}

kj::Promise<void> ClusterWatch::After(uint64_t seen) {
  if (reports_ > seen) return kj::READY_NOW;
  auto paf = kj::newPromiseAndFulfiller<void>();
  std::erase_if(waiting_, [](auto& one) { return !one->isWaiting(); });
  waiting_.push_back(kj::mv(paf.fulfiller));
  return kj::mv(paf.promise);
}

Task<void> ClusterWatch::Run() {
  absl::Time last = host_.clock().Now();
  for (;;) {
    auto pause = host_.timer().afterDelay(ToKj(kLookEvery));
    co_await pause;
    const absl::Time now = host_.clock().Now();
    // If this event loop was late, it could not read the answers of the nodes. This time does not
    // count as silence of the nodes.
    const absl::Duration late = now - std::exchange(last, now) - kLookEvery;
    for (auto& [name, peer] : peers_) peer.heard += late;
    if (ClientAccess(client_).map() == nullptr) continue;
    std::erase_if(peers_, [this](const auto& peer) {
      const NodeEntry* node = ClientAccess(client_).map()->FindNode(peer.first);
      const bool gone = !peer.second.asking && (node == nullptr || node->state == NodeState::kLeft);
      if (gone) rates_.Forget(peer.first);
      return gone;
    });
    if (HasNews(now)) Report(now);
    for (const NodeEntry& node : map_->nodes) {
      if (node.state != NodeState::kLeft) Ask(node, now);
    }
  }
}

void ClusterWatch::Ask(const NodeEntry& node, absl::Time now) {
  Peer& peer = peers_[node.name];
  if (std::exchange(peer.boot, node.boot) != node.boot) peer.heard = now;
  if (peer.asking || now < peer.asked + kAskNodeEvery) return;
  peer.asked = now;
  peer.asking = true;
  tasks_.add(AskForStatus(client_, node.name, kNodeLimit)
                 .then([this, name = node.name](NodeAnswer&& answer) {
                   Peer& peer = peers_[name];
                   peer.asking = false;
                   if (!answer.trouble.empty()) return;
                   peer.heard = host_.clock().Now();
                   rates_.OnAnswer(peer.heard, answer);
                   peer.answer = std::move(answer);
                 }));
}

// Returns true if it is time for a new report: regularly, and as soon as the cluster map changes or
// a node stops responding or answers again.
bool ClusterWatch::HasNews(absl::Time now) {
  std::vector<std::string> silent;
  for (const auto& [name, peer] : peers_) {
    if (now >= peer.heard + kSilent) silent.push_back(name);
  }
  const bool changed = silent != silent_ || map_ != ClientAccess(client_).map();
  silent_ = std::move(silent);
  map_ = ClientAccess(client_).map();
  log_.OnMap(map_, now);
  if (reports_ == 0) {  // Wait for the first answers of all nodes that should answer.
    const bool heard = std::ranges::all_of(map_->nodes, [this](const NodeEntry& node) {
      const auto peer = peers_.find(node.name);
      return !node.alive() || (peer != peers_.end() && !peer->second.answer.node.empty());
    });
    return heard || !silent_.empty();
  }
  return changed || now >= reported_ + kReportEvery;
}

void ClusterWatch::Report(absl::Time now) {
  reported_ = now;
  ++reports_;
  std::vector<NodeAnswer> answers;
  for (const auto& [name, peer] : peers_) {
    const bool is_silent = std::ranges::binary_search(silent_, name);
    if (is_silent) rates_.Forget(name);
    if (!is_silent && peer.answer.node.empty()) continue;  // The node is new.
    NodeAnswer& answer = answers.emplace_back(is_silent ? NodeAnswer() : peer.answer);
    answer.node = name;
    if (is_silent) {
      answer.trouble =
          absl::StrFormat("no answer for %.0f s", absl::ToDoubleSeconds(now - peer.heard));
    }
  }
  report_ = MakeStatusReport(*map_, answers);
  if (!report_.blind()) log_.OnFrozenShards(report_.frozen, now);
  for (auto& one : std::exchange(waiting_, {})) one->fulfill();
}

}  // namespace troupe
