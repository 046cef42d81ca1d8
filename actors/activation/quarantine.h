// Quarantine: decides which code must not run, because the cluster map says that it has crashed a
// node or blocked a worker (docs/protocol.md P8.4).
//
//   code that ran for a call     that call fails, and never runs again
//   code without a caller        the actor is suspended
//   a second bug of one actor    the actor is suspended
//   a crash                      the same method of other actors waits a moment for the repair
//   code that still blocks       the same method of that actor waits
//   two bugs of one method       the method is refused until the cluster is repaired, unless only
//                                other builds have had them
//
// Only proven bugs count here. Suspects (suspects.h) deals with the other crashes.
//
// Does no I/O and reads no clock. Not thread-safe; each worker has one.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/exception.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/registry.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

inline constexpr char kHeldForRepair[] =
    "the method has just crashed or blocked a node, and waits until that node is back";

// A *place* names the code that runs, in crash notes and errors. It is usually the name of a
// method. These are the places of code that runs without a call.
namespace place {
inline constexpr char kLoad[] = "the constructor, Load or OnActivate";
inline constexpr char kSave[] = "Save";
inline constexpr char kEnd[] = "OnDeactivate or the destructor";
inline constexpr char kTimer[] = "a timer";
inline constexpr char kChild[] = "a child";
}  // namespace place

// Returns the note that says that this actor's code runs (runtime/user_code.h). It names no method
// and no call yet.
UserCode CodeOfActor(Host& host, const ActorType& type, std::string key);
// Returns the method and the call for that note. A retry gets the same, and so can be recognized.
UserCode::Occasion OccasionOf(const CallHeader& call, const MethodInfo& method);
inline uint64_t HashOfCall(const Id128& id) {
  constexpr uint64_t kOdd = 0x9E3779B97F4A7C15;
  return (id.hi * kOdd + id.lo) * kOdd;
}

// Returns true unless the process `self` has started after the bug was recorded, and its `build` is
// another one. Such a new build may have fixed the bug.
inline bool MayHaveBug(const Bug& bug, uint64_t build, Boot self) {
  return bug.build == build || self <= bug.version;
}
// Returns how long code that may crash the node `self` waits for the repair of an earlier crash.
absl::Duration WaitForRepair(const ClusterState& map, Boot self);

// These words are removed from a refusal if the run has an effect, because it is paused instead.
inline constexpr char kCallIsGivenUp[] = ", so the call is given up: ";

class Quarantine {
 public:
  // `build` is that of this node's program.
  explicit Quarantine(uint64_t build) : build_(build) {}

  // Takes a newer map. `self` is this node's boot number. Returns the actors whose bugs have
  // changed.
  std::vector<ActorId> OnMap(absl::Time now, SharedMap map, Boot self);

  // Takes a crash that the cluster map may not have yet. After a second crash, too few voters may
  // be left to change the map.
  void OnCrash(absl::Time now, Bug bug);

  // If true, nothing is refused, held or suspended. This is the usual case.
  bool empty() const { return by_actor_.empty(); }
  // Returns false if no code of the actor is refused or held.
  bool Concerns(const ActorId& actor) const {
    return !empty() && (!outbreaks_.empty() || by_actor_.contains(actor));
  }

  // Returns the error for a call that must not run.
  std::optional<kj::Exception> Refusal(absl::Time now, const UserCode& code) const;
  // Returns true if the actor's code at this place must wait.
  bool Holds(absl::Time now, const ActorId& actor, std::string_view place) const;
  // Returns the error for all calls to a suspended actor.
  std::optional<kj::Exception> Suspension(const ActorId& actor) const;
  // Returns each suspended actor with the reason.
  std::map<ActorId, std::string> Suspended() const;
  // Returns an error while the code of the actor still blocks a node.
  std::optional<kj::Exception> WhyNotResume(absl::Time now, const ActorId& actor) const;
  // Returns the commands that resume the actor. Empty if they are done, nullopt if it has no bugs.
  std::optional<std::vector<Forgive>> Resume(const ActorId& actor) const;

 private:
  struct Known {
    Bug bug;
    absl::Time since;  // When this worker learned of the bug.
  };
  // The bugs of one method that are not forgiven, while at least one of them is not repaired.
  struct Outbreak {
    int bugs = 0;
    const Known* newest = nullptr;
    bool hit_this_build = false;

    // If only a bad update has the bug, the nodes with the old build must go on serving.
    bool refuses() const { return bugs >= 2 && hit_this_build; }
  };

  std::vector<ActorId> Collect(absl::Time now);
  const Bug* Suspending(const ActorId& actor) const;
  const Outbreak* FindOutbreak(uint64_t type, std::string_view place) const;

  const uint64_t build_;
  SharedMap map_;
  Boot self_ = 0;
  std::vector<Bug> heard_;                          // Crashes that map_ does not have.
  std::map<ActorId, std::vector<Known>> by_actor_;  // Only the bugs that this build may have.
  std::map<std::pair<uint64_t, std::string_view>, Outbreak> outbreaks_;  // Points into by_actor_.
};

}  // namespace troupe
