// Liar: a client of a simulated cluster that writes its own frames, and never retries one.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/rpc/link.h"
#include "troupe/sim/cluster.h"

namespace troupe {

class Liar final : private Link::Receiver {
 public:
  using OnResults = std::function<void(const Payload&)>;

  Liar(sim::Cluster& cluster, const std::string& token)
      : cluster_(cluster), host_(cluster.world().AddMachine(token).control()), token_(token) {}

  // Returns a truthful header.
  CallHeader Header(const ActorId& actor, uint64_t interface_id, uint16_t method_id) {
    ++sent_;
    return {.actor = actor,
            .interface_id = interface_id,
            .method_id = method_id,
            .id = ClientCall{id_, sent_},
            .sending = {id_, sent_, sent_, sent_},
            .metadata = {{kAuthorization, token_}}};
  }

  void Send(const CallHeader& header, const Payload& params, OnResults then = nullptr) {
    const uint64_t number = sent_;
    Link* const link = LinkTo(cluster_.PrimaryOf(header.actor));
    if (link == nullptr) return;
    // A call to its own observer waits for the liar itself, which may make up an answer.
    if (IsObserverKey(header.actor.key)) {
      to_itself_.insert(number);
    } else {
      open_[number] = {link, std::move(then)};
    }
    SendCall(link->stream(), number, header, kDeadlineMax, params);
  }

  // Lets time pass if it must dial. Returns null if that fails.
  Link* LinkTo(const std::string& node) {
    if (!cluster_.has(node)) return nullptr;
    if (links_[node] != nullptr) return links_[node];
    Introduction self;
    self.role = Role::kClient;
    self.node = "liar";
    self.nonce = id_;
    auto dialed = cluster_.Await(
        DialLink(host_, {cluster_.AddressOf(node)}, LinkKind::kData, 0, self, absl::Seconds(1)));
    if (dialed.link.get() == nullptr) return nullptr;
    dialed.link->Start(*this);
    return links_[node] = all_links_.emplace_back(kj::mv(dialed.link)).get();
  }

  const Id128& id() const { return id_; }
  size_t sent() const { return sent_; }
  size_t unanswered() const { return open_.size(); }
  size_t successes() const { return successes_; }

 private:
  void OnFrame(Link&, Frame& frame) override {
    if (frame.kind() != wire::KIND_ANSWER) return;
    const auto [number, outcome] = ReadAnswer(frame);
    const auto call = open_.extract(number);
    const auto* results = outcome.results();
    successes_ += results != nullptr && !to_itself_.contains(number);
    if (results != nullptr && call && call.mapped().second) call.mapped().second(*results);
  }
  void OnEnd(Link& link, LinkEnd, std::string) override {
    std::erase_if(links_, [&link](const auto& entry) { return entry.second == &link; });
    std::erase_if(open_, [&link](const auto& entry) { return entry.second.first == &link; });
  }

  sim::Cluster& cluster_;
  Host& host_;
  const std::string token_;
  const Id128 id_ = host_.RandomId();
  uint64_t sent_ = 0;
  size_t successes_ = 0;
  std::set<uint64_t> to_itself_;
  std::map<uint64_t, std::pair<Link*, OnResults>> open_;
  std::map<std::string, Link*> links_;
  std::vector<kj::Own<Link>> all_links_;  // Also those that have ended.
};

}  // namespace troupe
