// Announcer: tells the Membership::Watcher about each new cluster map. Also tells it when this
// process has joined as a member, when it has to join again, or when it can never be a member.
//
// A process has to join again if the cluster was recovered without it, after a majority of the
// voters was lost (docs/protocol.md P2.12). A process also has to join again if it created a
// cluster alone, but belongs to another cluster (P2.11), or if the cluster has forgotten it
// (P2.14).
//
// Threads: use it only on the control loop.
#pragma once

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/membership.h"
#include "troupe/membership/register/map_store.h"

namespace troupe {

class Announcer {
 public:
  Announcer(Self& self, MapStore& maps, Membership::Watcher& watcher)
      : self_(self), maps_(maps), watcher_(watcher) {}
  KJ_DISALLOW_COPY(Announcer);

  // Tells the watcher about a new map. Does nothing if the watcher knows `map` already, or if there
  // is a newer map by now.
  void TellMap(const SharedMap& map);
  void TellJoined() { watcher_.OnJoined(self_.boot); }
  void TellCrash(const Bug& bug) { watcher_.OnCrash(bug); }
  // Tells the watcher that this process can never be a member.
  void TellUnfit(const std::string& why);

  // Call this when the first map after a recovery of the cluster has arrived. A recovery replaces
  // lost voters.
  void OnNewGeneration();
  // Call this when another node refuses this process, because the process does not know of a
  // recovery of the cluster. `detail` is the reason that the other node gave.
  void OnOutdated(const std::string& detail);
  // Call this when `node` has a cluster map that has forked from this node's, and wins.
  void OnForked(const std::string& node);
  // Call this when this process has created a cluster alone, but belongs to the cluster at
  // `addresses`.
  void OnMeantCluster(const std::string& why, std::vector<std::string> addresses);
  // Tells the watcher if the cluster has forgotten this process. Call this for each new map, and
  // once a second.
  void TellIfForgotten();
  // Call this when this process asks to leave. It then stays out when the map says that it has
  // left.
  void OnLeaving() { asked_to_leave_ = true; }
  // Returns true if the cluster goes on without this process.
  bool cast_out() const { return cast_out_; }

 private:
  void CastOut(const std::string& why);

  Self& self_;
  MapStore& maps_;
  Membership::Watcher& watcher_;
  SharedMap told_;  // The newest map that the watcher knows.
  bool cast_out_ = false;
  bool asked_to_leave_ = false;
  bool unfit_ = false;
  // The time at which other nodes began to refuse this process, because its cluster map is from
  // before a recovery of the cluster. InfiniteFuture() if they do not refuse it.
  absl::Time outdated_since_ = absl::InfiniteFuture();
};

}  // namespace troupe
