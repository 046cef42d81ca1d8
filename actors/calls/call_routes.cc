#include "troupe/actors/calls/call_routes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Maps the number of a call to one of `count` nodes, by hashing it. `number % count` would not do:
// the node picks one of its event loops by taking the same number modulo its number of loops
// (Worker::OwnerOf). The two remainders could be correlated, so some loops would get no calls.
size_t Spread(uint64_t number, size_t count) {
  constexpr uint64_t kGoldenRatio = 0x9E3779B97F4A7C15;
  return static_cast<size_t>(((number * kGoldenRatio) >> 32) * count >> 32);
}

CallRoutes::Destination Nowhere(std::string why) {
  return {.place = CallRoutes::Place::kNowhere, .why = std::move(why)};
}

std::string WhatWasAsked(const CallHeader& header) {
  if (header.interface_id != kActivationInterface) return absl::StrCat("method ", header.method_id);
  if (header.method_id == kSchemaMethod) return "asked for the schema of its type";
  if (header.method_id == kStateMethod || header.method_id == kInspectMethod)
    return "asked for its state";
  if (IsErase(header)) return "asked to erase it, which waits until its changes are final";
  return absl::StrCat("troupe's own method ", header.method_id);
}

}  // namespace

std::optional<kj::Exception> WhyNotCallable(const CallHeader& header, const Payload& params,
                                            const ClusterState* map) {
  if (header.actor.key.size() > kKeyBytesMax) {
    return Failed(absl::StrCat("the actor's key has ", header.actor.key.size(), " bytes; at most ",
                               kKeyBytesMax, " are allowed"));
  }
  if (IsObserverKey(header.actor.key) && !ObserverKey::Decode(header.actor.key)) {
    return Failed(
        absl::StrCat("the key of ", NameOf(header.actor, map),
                     " begins with bytes that are reserved for observers: use another key"));
  }
  if (IsPoolKey(header.actor.key) && !NumberOfPoolKey(header.actor.key)) {
    return Failed(absl::StrCat("the key of ", NameOf(header.actor, map),
                               " begins with bytes that are reserved for pools: use another key"));
  }
  if (IsChildKey(header.actor.key)) {
    return Failed(
        absl::StrCat("child ", std::string(NameOfChildKey(header.actor.key)),
                     " is called from outside: only its parent's object and the other children of "
                     "that object can call it; do not store or send its ref"));
  }
  // A client does not know which methods of modules take large parameters. The node decides that.
  if (params.size_bytes() > (IsOrdered(header) ? kCallBytesMax : kStoredBytesMax)) {
    return Failed(absl::StrCat("the parameters of the call to ", NameOf(header.actor, map), " are ",
                               params.size_bytes(), " bytes; at most ", kCallBytesMax,
                               " can be sent"));
  }
  if (header.chain.size() > kChainMax) {
    return Failed(absl::StrCat("calls within calls are ", header.chain.size(), " deep at ",
                               NameOf(header.actor, map), "; at most ", kChainMax, " are allowed"));
  }
  return std::nullopt;
}

[[gnu::noinline]] kj::Exception StateLost(ShardId shard, const ClusterState& map) {
  return Overloaded(
      map.shards[shard].state == ShardState::kLost
          ? absl::StrCat("StateLost: no replica of shard ", shard,
                         " is left: start the nodes that had replicas, or see `troupe recover`")
          : absl::StrCat(
                "StateLost: shard ", shard,
                " has restarted empty during the call, so it is not known whether the call ran"),
      ErrorCode::kStateLost);
}

kj::Exception NoAnswer(const CallHeader& header, const ClusterState* map, absl::Duration spent,
                       const std::string& detail) {
  return Overloaded(absl::StrCat(
      "no answer from actor ", NameOf(header.actor, map), ", ", WhatWasAsked(header), ", within ",
      absl::FormatDuration(absl::Floor(spent, absl::Milliseconds(1))), " (", detail, ")"));
}

void CallRoutes::SetMap(SharedMap map) {
  link_of_shard_.clear();
  hosting_nodes_.clear();
  map_ = std::move(map);
}

CallRoutes::Destination CallRoutes::Find(const ActorId& actor, Boot before, int attempts) {
  if (IsObserverKey(actor.key)) return FindObserver(actor, before);
  if (!map_) {
    return Nowhere(
        absl::StrCat("no node of the cluster has answered yet", surroundings_.Troubles()));
  }
  return IsPoolKey(actor.key) ? FindPool(actor, attempts) : FindPrimary(actor);
}

CallRoutes::Destination CallRoutes::FindPrimary(const ActorId& actor) {
  const ShardId shard = ShardOf(actor, *map_);
  const auto& entry = map_->shards[shard];
  if (Link* link = LinkOfShard(shard)) return {Place::kNode, entry.primary, link, shard};
  if (entry.state == ShardState::kLost)
    return {.place = Place::kLost, .why = Words(StateLost(shard, *map_))};
  const NodeEntry* primary = map_->FindBoot(entry.primary);
  if (primary == nullptr) {
    return Nowhere(absl::StrCat("shard ", shard, " has no primary in cluster map ", map_->version));
  }
  if (primary->boot == self_) return {.place = Place::kHere, .shard = shard};
  if (Link* link = LinkTo(*primary))
    return {Place::kNode, primary->boot, LinkOfShard(shard) = link, shard};
  return Nowhere(absl::StrCat("no connection to node ", primary->name,
                              surroundings_.TroubleWith(primary->name)));
}

Link*& CallRoutes::LinkOfShard(ShardId shard) {
  if (link_of_shard_.empty() || links_ended_ != links_.links_ended()) {
    link_of_shard_.assign(map_->shards.size(), nullptr);
    links_ended_ = links_.links_ended();
  }
  return link_of_shard_[shard];
}

// Returns the link to the node. If there is none, asks for one and returns null.
Link* CallRoutes::LinkTo(const NodeEntry& node) {
  Link* const link = links_.Find(node.name);
  if (link == nullptr)
    links_.Want(node.name, node.addresses.empty() ? "" : node.addresses.front(), node.boot);
  return link;
}

// Finds the destination of a call to an observer, which is an object in a client. If this process
// is a node, it forwards the call to the observer's client. If it is another client, it sends the
// call to any node to which it has a link. It prefers the node `before`, because a lane that
// changes its node has to stall.
[[gnu::noinline]] CallRoutes::Destination CallRoutes::FindObserver(const ActorId& actor,
                                                                   Boot before) {
  if (self_ != 0 || surroundings_.HasObserver(actor)) return {Place::kHere};
  if (map_) {
    if (const NodeEntry* entry = map_->FindBoot(before)) {
      if (Link* link = links_.Find(entry->name)) return {Place::kNode, before, link};
    }
    for (const auto& entry : map_->nodes) {
      if (entry.state != NodeState::kUp) continue;
      if (Link* link = links_.Find(entry.name)) return {Place::kNode, entry.boot, link};
    }
  }
  return Nowhere(
      absl::StrCat("no connection to any node of the cluster", surroundings_.Troubles()));
}

// Returns the nodes that are UP and host the type.
const std::vector<const NodeEntry*>& CallRoutes::NodesHosting(uint64_t type) {
  auto [it, is_new] = hosting_nodes_.try_emplace(type);
  if (is_new) {
    for (const auto& node : map_->nodes) {
      const bool has_type = std::ranges::binary_search(node.types, type);
      if (has_type && node.state == NodeState::kUp) it->second.push_back(&node);
    }
  }
  return it->second;
}

// Chooses the node for a call to a pool (P6.18). The first choice is this node, if it hosts the
// type. Each time that the call has to be sent again, chooses the next node that hosts the type.
[[gnu::noinline]] CallRoutes::Destination CallRoutes::FindPool(const ActorId& actor, int attempts) {
  const auto& nodes = NodesHosting(actor.type);
  if (nodes.empty()) {
    const bool may_come = std::ranges::any_of(map_->nodes, [&](const auto& node) {
      return node.state != NodeState::kLeft && std::ranges::binary_search(node.types, actor.type);
    });
    if (!may_come) return {.place = Place::kLost, .why = WhyNotHosted(actor, "", *map_)};
    return Nowhere(
        absl::StrCat("no node that is up hosts the type, in cluster map ", map_->version));
  }
  if (NumberOfPoolKey(actor.key) == kToNewestSchema) {
    if (const NodeEntry* newest = FindNodeWithNewestSchema(*map_, actor.type)) {
      if (newest->boot == self_) return {Place::kHere};
      if (Link* link = LinkTo(*newest)) return {Place::kNode, newest->boot, link};
      return Nowhere(
          absl::StrCat("no connection to node ", newest->name, ", which has the newest schema"));
    }
  }
  const size_t tries = static_cast<size_t>(attempts);
  const size_t first = Spread(*NumberOfPoolKey(actor.key), nodes.size()) + tries;
  if (tries == 0 && std::ranges::count(nodes, self_, &NodeEntry::boot) > 0) return {Place::kHere};
  for (size_t i = 0; i < nodes.size(); ++i) {
    const auto& node = *nodes[(first + i) % nodes.size()];
    if (node.boot == self_) return {Place::kHere};
    if (Link* link = LinkTo(node)) return {Place::kNode, node.boot, link};
  }
  return Nowhere(absl::StrCat("no connection to any of the ", nodes.size(),
                              " nodes that host the type", surroundings_.Troubles()));
}

}  // namespace troupe
