// CallsAfterEarly: lets a client's calls to an actor wait for its early calls to this actor.
//
// An early call is a call through a ref that has not arrived yet (CallOrigin::CallEarly). Once the
// ref has arrived, further calls to the actor must not overtake the early calls. Used on one event
// loop only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "kj/async.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class CallsAfterEarly {
 public:
  // `log` outlives this object.
  explicit CallsAfterEarly(const Log& log) : tasks_(log, "client task failed") {}
  KJ_DISALLOW_COPY(CallsAfterEarly);

  // Notes early calls to `actor`. `answered` resolves when they are answered.
  void Add(const ActorId& actor, kj::Promise<void> answered);
  // Returns the promise for which a new call to `actor` must wait, or nullopt if there is none.
  std::optional<kj::Promise<void>> WaitFor(const ActorId& actor);

 private:
  struct Early {
    kj::ForkedPromise<void> answered;
    uint64_t serial = 0;  // Tells this entry from later entries for the same actor.
  };

  std::map<ActorId, Early> early_;
  uint64_t last_serial_ = 0;
  Tasks tasks_;
};

}  // namespace troupe
