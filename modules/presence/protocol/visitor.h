// Visitor: one connection of a user, as the actors that it has joined see it. Visits: reports to
// these actors for all visitors of a worker, also after a visitor is gone.
//
// Used on the worker's event loop. The owner of a visitor decides what it may join.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "kj/async.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe {

class ActorVisit;
struct VisitsOfWorker;
struct WorkerParts;

class Visits {
 public:
  explicit Visits(const WorkerParts& worker);
  ~Visits() noexcept(false);

 private:
  friend class Visitor;
  std::unique_ptr<VisitsOfWorker> all_;
};

class Visitor {
 public:
  // `visits` outlives this object. `user` is proven. The client chooses `session`, such as one for
  // each tab, and counts its connections; with a lie it confuses only its own user's presence.
  Visitor(Visits& visits, std::string user, std::string_view session, uint64_t connection);
  // The connection is lost: the session leaves its actors after their grace time, unless a later
  // connection joins them.
  ~Visitor() noexcept(false);
  KJ_DISALLOW_COPY(Visitor);

  // Resolves when the user is present. Rejects with the error of OnJoin(), at a limit, if Leave()
  // comes first, or with OVERLOADED after 30 s. May be repeated, and the promise may be dropped.
  kj::Promise<void> Join(const ActorId& actor);
  void Leave(const ActorId& actor);  // Does nothing unless this visitor has joined.
  void LeaveAll();                   // The client has closed its session.

 private:
  VisitsOfWorker& all_;
  const std::string user_;
  const uint64_t session_, connection_;
  std::map<ActorId, std::shared_ptr<ActorVisit>> visits_;
};

}  // namespace troupe
