#include "troupe/actors/activation/quarantine.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/crash_note.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/shell_word.h"

namespace troupe {

namespace {

// A retried call without a lasting id cannot be told from a new one. So all calls of that method
// to that actor fail for this time, within which callers retry theirs after a failover.
constexpr absl::Duration kAnonymousRetries = absl::Seconds(5);

// After a crash, the same method waits for the cluster to be repaired. If the node stays away, the
// others try the method again one after the other. So if it kills the next node, the remaining ones
// hear of that in time. All begin within 2 s.
constexpr absl::Duration kFirstNodeWaits = absl::Milliseconds(1300);
constexpr absl::Duration kNextNodeWaits = absl::Milliseconds(200);
constexpr int kWaitStepsMax = 2;
constexpr absl::Duration kWaitWhileRepairing = absl::Seconds(5);  // If all nodes are back.
// After this time, blocked code is assumed to have ended. A node that was killed while it was
// blocked never reports that.
constexpr absl::Duration kBlockedNodeEnds = absl::Minutes(2);

constexpr uint64_t kNotInMap = UINT64_MAX;  // As Bug::version.

bool IsSameBug(const Bug& a, const Bug& b) { return a.boot == b.boot && a.number == b.number; }

// Shortens a place as a crash note does, so that it can be compared with that of a Bug.
std::string_view AsInBug(std::string_view place) {
  return place.substr(0, CrashNote::kPlaceBytesMax);
}

kj::Exception GivenUp(const Bug& bug, const ClusterState& map) {
  const char* const advice =
      !bug.is_crash() ? "run long or blocking work with Offload(), or set a larger block_limit"
      : bug.blame == CrashBlame::kConvicted
          ? "it seems to damage memory, so run it in a build with AddressSanitizer"
          : "the log of that node has the stack trace";
  return Failed(absl::StrCat(Describe(bug, map), kCallIsGivenUp, advice));
}

}  // namespace

UserCode CodeOfActor(Host& host, const ActorType& type, std::string key) {
  ActorId actor{type.id, std::move(key)};
  const uint64_t hash = ActorKeyHash(actor);
  return UserCode(
      {&host, type.id, type.name.c_str(), std::move(actor.key), type.options.block_limit, hash},
      &host.recent_runs());
}

UserCode::Occasion OccasionOf(const CallHeader& call, const MethodInfo& method) {
  const auto* of_client = std::get_if<ClientCall>(&call.id);
  const auto* of_actor = std::get_if<ActorCall>(&call.id);
  const Id128 id = of_client != nullptr ? of_client->client : of_actor->id;
  const uint64_t hash = HashOfCall(id) + (of_client ? of_client->sequence : 0);
  // A pool cannot be suspended, so its one-way calls fail like others.
  const bool is_of_pool = IsPoolKey(call.actor.key);
  const bool told = ToldCall(call.id) != nullptr && !is_of_pool;
  const uint64_t descent = of_actor == nullptr || is_of_pool ? 0 : of_actor->descent;
  const bool anonymous = method.read_only || (of_client != nullptr && call.by_actor);
  return {method.name.c_str(), descent != 0 ? descent : hash,
          told        ? Caller::kNone
          : anonymous ? Caller::kAnonymous
                      : Caller::kKnown};
}

std::vector<ActorId> Quarantine::OnMap(absl::Time now, SharedMap map, Boot self) {
  const SharedMap before = std::exchange(map_, std::move(map));
  self_ = self;
  if (before != nullptr && before->bugs == map_->bugs) return {};
  return Collect(now);
}

void Quarantine::OnCrash(absl::Time now, Bug bug) {
  if (map_ == nullptr) return;
  bug.version = kNotInMap;
  ConvictIfNamedBefore(bug, map_->bugs);
  ConvictIfNamedBefore(bug, heard_);
  heard_.push_back(std::move(bug));
  Collect(now);
}

// Rebuilds by_actor_ and outbreaks_. Returns the actors whose bugs have changed.
std::vector<ActorId> Quarantine::Collect(absl::Time now) {
  std::vector<Bug> all = map_->bugs;
  std::erase_if(heard_, [&all](const Bug& heard) {
    if (std::ranges::any_of(all, [&](const Bug& bug) { return IsSameBug(bug, heard); }))
      return true;
    all.push_back(heard);
    return false;
  });
  outbreaks_.clear();
  const auto old = std::exchange(by_actor_, {});
  for (const Bug& bug : all) {
    if (!bug.is_proven() || !MayHaveBug(bug, build_, self_)) continue;
    const ActorId actor{bug.type, bug.key};
    Known known{bug, bug.version < self_ ? absl::InfinitePast() : now};
    if (const auto earlier = old.find(actor); earlier != old.end()) {
      for (const Known& same : earlier->second) {
        if (IsSameBug(same.bug, bug)) known.since = same.since;
      }
    }
    by_actor_[actor].push_back(std::move(known));
  }
  std::vector<ActorId> changed;
  for (const auto& [actor, bugs] : old) {
    if (!by_actor_.contains(actor)) changed.push_back(actor);
  }
  for (const auto& [actor, bugs] : by_actor_) {
    const auto earlier = old.find(actor);
    if (earlier == old.end() ||
        !std::ranges::equal(bugs, earlier->second, {}, &Known::bug, &Known::bug)) {
      changed.push_back(actor);
    }
    for (const Known& known : bugs) {
      if (known.bug.forgiven) continue;
      Outbreak& outbreak = outbreaks_[{actor.type, known.bug.place}];
      outbreak.hit_this_build |= known.bug.build == build_;
      if (outbreak.bugs++ == 0 || known.bug.version > outbreak.newest->bug.version) {
        outbreak.newest = &known;
      }
    }
  }
  std::erase_if(outbreaks_, [](const auto& entry) { return entry.second.newest->bug.repaired; });
  return changed;
}

const Quarantine::Outbreak* Quarantine::FindOutbreak(uint64_t type, std::string_view place) const {
  const auto found = outbreaks_.find({type, AsInBug(place)});
  return found == outbreaks_.end() ? nullptr : &found->second;
}

std::optional<kj::Exception> Quarantine::Refusal(absl::Time now, const UserCode& code) const {
  const ActorId actor{code.owner().type, code.owner().key};
  const UserCode::Occasion& call = code.occasion();
  if (const auto bugs = by_actor_.find(actor); bugs != by_actor_.end()) {
    for (const auto& [bug, since] : bugs->second) {
      // A one-way call waits while its actor is suspended, so that a new build can run it. If it
      // has only blocked, and then ended, it runs again with more patience (Watchdog).
      if (bug.caller == Caller::kNone && !(bug.forgiven && !bug.cause.empty())) continue;
      const bool alike = bug.caller == Caller::kAnonymous && bug.place == AsInBug(call.place) &&
                         now < since + kAnonymousRetries;
      if (alike || (bug.call != 0 && bug.call == call.call)) return GivenUp(bug, *map_);
    }
  }
  if (auto suspension = Suspension(actor)) return suspension;
  const Outbreak* outbreak = FindOutbreak(actor.type, call.place);
  if (outbreak == nullptr || !outbreak->refuses()) return std::nullopt;
  return Overloaded(absl::StrCat(
      call.place,
      " is refused until the cluster has all its nodes and replicas again, because it has "
      "cost ",
      outbreak->bugs, " nodes; `troupe status` names the actors"));
}

bool Quarantine::Holds(absl::Time now, const ActorId& actor, std::string_view place) const {
  const Outbreak* outbreak = FindOutbreak(actor.type, place);
  if (outbreak == nullptr) return false;
  if (outbreak->refuses()) return true;
  const auto& [bug, since] = *outbreak->newest;
  if (bug.is_crash()) return now < since + WaitForRepair(*map_, self_);
  return bug.key == actor.key && !IsPoolKey(actor.key) && map_->FindBoot(bug.boot) != nullptr;
}

absl::Duration WaitForRepair(const ClusterState& map, Boot self) {
  const auto& nodes = map.nodes;
  if (std::ranges::count(nodes, NodeState::kDown, &NodeEntry::state) == 0) {
    return kWaitWhileRepairing;
  }
  const int before = std::ranges::count_if(nodes, [self](const NodeEntry& node) {
    return node.state == NodeState::kUp && node.boot < self;
  });
  return kFirstNodeWaits + std::min(before, kWaitStepsMax) * kNextNodeWaits;
}

// Returns the bug for which the actor is suspended, or null.
const Bug* Quarantine::Suspending(const ActorId& actor) const {
  const auto bugs = by_actor_.find(actor);
  if (bugs == by_actor_.end() || IsPoolKey(actor.key)) return nullptr;
  bool second = false;
  for (const auto& [bug, since] : bugs->second) {
    if (bug.forgiven) continue;
    if (bug.caller == Caller::kNone || std::exchange(second, true)) return &bug;
  }
  return nullptr;
}

std::optional<kj::Exception> Quarantine::Suspension(const ActorId& actor) const {
  const Bug* bug = Suspending(actor);
  if (bug == nullptr) return std::nullopt;
  const std::string name = NameOf(actor, map_.get());
  return Overloaded(absl::StrCat("actor ", name, " is suspended: ", Describe(*bug, *map_),
                                 "; a new build of the program resumes it, or `troupe resume ",
                                 QuoteForShell(name), "`"));
}

std::map<ActorId, std::string> Quarantine::Suspended() const {
  std::map<ActorId, std::string> out;
  for (const auto& [actor, bugs] : by_actor_) {
    if (const Bug* bug = Suspending(actor)) out[actor] = Describe(*bug, *map_);
  }
  return out;
}

std::optional<kj::Exception> Quarantine::WhyNotResume(absl::Time now, const ActorId& actor) const {
  const auto bugs = by_actor_.find(actor);
  if (bugs == by_actor_.end()) return std::nullopt;
  const auto& [bug, since] = bugs->second.back();
  if (bug.is_crash() || bug.forgiven || map_->FindBoot(bug.boot) == nullptr ||
      now >= since + kBlockedNodeEnds)
    return std::nullopt;
  return Failed(absl::StrCat(Describe(bug, *map_),
                             ", and would block the next node, too: wait until that code has "
                             "ended, or its node is restarted"));
}

std::optional<std::vector<Forgive>> Quarantine::Resume(const ActorId& actor) const {
  const auto bugs = by_actor_.find(actor);
  if (bugs == by_actor_.end()) return std::nullopt;
  std::vector<Forgive> commands;
  for (const auto& [bug, since] : bugs->second) {
    if (!bug.forgiven) commands.push_back({bug.boot, bug.number});
  }
  return commands;
}

}  // namespace troupe
