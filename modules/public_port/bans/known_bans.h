// KnownBans: one worker's copy of the cluster's BanList (ban_list.capnp). So a request costs no
// call, only a lookup, and bans hold even while the list cannot be reached. README.md has the
// rules.
//
// For one event loop only. Outlives its promises.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/call_origin.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/permissions/rules.h"
#include "troupe/public_port/ban_list.capnp.h"
#include "troupe/public_port/limits/refusals.h"
#include "troupe/public_port/users.h"
#include "troupe/runtime/task.h"

namespace troupe {

bool HasBanList(const ClusterState& map);

class KnownBans {
 public:
  struct Hooks {
    std::function<SharedMap()> map;   // Returns the worker's newest cluster map, or null.
    std::function<void()> on_loaded;  // Called once.
    std::function<void(const std::string& user)> on_disconnect;  // Not for a ban.
  };
  // `origin` must not refuse calls because the public is busy: that is when bans are needed most.
  KnownBans(Host& host, kj::Own<CallOrigin> origin, Hooks hooks);
  ~KnownBans() noexcept(false);
  KJ_DISALLOW_COPY(KnownBans);

  // False from the node's start until it has read the list, or has found that the cluster has none.
  bool loaded() const { return loaded_; }
  kj::Promise<void> WhenLoaded();  // Or after some seconds.

  // Refuses a banned user, a revoked token, and all users while these are not known. Anonymous
  // users, whose name is empty, cannot be banned.
  std::optional<Refusal> WhyShutOut(const User& user) const;

  // Resolves when the user is disconnected, or as soon as WhyShutOut() says so.
  kj::Promise<Refusal> WhenDisconnected(const User& user);
  // Resolves when the user is kicked from this topic (kRead) or actor (kJoin).
  kj::Promise<Refusal> WhenKicked(const std::string& user, Verb verb, const ActorId& place);
  // Returns a number that changes with each removal of the user from this topic (removals.h). It is
  // 0 if there has been none.
  uint64_t StampOfRemovals(const std::string& user, const ActorId& topic) const;
  // Takes the rules' refusal to a user who has a valid place in this topic. If that refusal is
  // final, tells the list of the lapse.
  void NoteRefusal(const std::string& user, const ActorId& topic, const kj::Exception& refusal);

 private:
  class Waiter;
  using Removals = absl::flat_hash_map<uint64_t, uint64_t>;  // Nonces by name (removals.h).
  struct Mark {                                              // As BanMark in the schema.
    uint64_t number = 0, nonce = 0;
  };

  std::optional<Refusal> WhyListed(const std::string& user, const std::string& token_id) const;
  void EndIfListed(const std::string& user, Waiter& waiter) const;
  Task<void> Follow();
  Task<void> Listen();
  Task<void> ReadAll();
  Task<Removals> ReadRemovals();
  Task<void> ReadChanges();
  Task<void> ReportLapses();
  void Apply(schema::BanChange::Reader change);
  void SetLoaded();
  void End(const std::string& user, std::optional<uint64_t> place, const Refusal& why);

  Host& host_;
  kj::Own<CallOrigin> origin_;
  const Hooks hooks_;
  absl::flat_hash_map<std::string, absl::Time> until_;  // By BanEntryName().
  Removals removals_;
  // The last change that these two have. Not set if they must be read again.
  std::optional<Mark> mark_;
  std::multimap<std::string, Waiter*> waiters_;  // By user.
  bool loaded_ = false;
  kj::PromiseFulfillerPair<void> load_ = kj::newPromiseAndFulfiller<void>();
  kj::ForkedPromise<void> loading_ = load_.promise.fork();
  kj::Own<kj::PromiseFulfiller<void>> wake_;  // Ends the pause after the present look at the list.
  std::map<uint64_t, std::string> lapses_;    // The users of those that wait, by RemovalByLapse().
  std::optional<Task<void>> reporting_;       // Runs while `lapses_` has any.
  std::optional<Task<void>> listening_;
  Task<void> following_;
};

}  // namespace troupe
