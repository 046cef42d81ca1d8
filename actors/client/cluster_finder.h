// ClusterFinder: finds the cluster of a client, and changes to another cluster when the old one has
// ended (docs/protocol.md P1.11).
//
// Used on one event loop only.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/calls/router.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

class ClusterFinder {
 public:
  // All references outlive this object. `seeds` are the addresses that the client was given, each
  // as host:port. For each unreachable node, `troubles` has the reason. `on_choice` gets the map of
  // the client's cluster, or null if the seeds are in two clusters: see Router::refusal().
  ClusterFinder(Host& host, const std::vector<std::string>& seeds, LinkPool& links, Router& router,
                std::map<std::string, std::string>& troubles,
                kj::Function<void(SharedMap)> on_choice)
      : host_(host),
        seeds_(seeds),
        links_(links),
        router_(router),
        troubles_(troubles),
        on_choice_(kj::mv(on_choice)) {}
  KJ_DISALLOW_COPY(ClusterFinder);

  // Begins to dial the seeds, and to look up those that are host names.
  void Start();
  void OnLinkUp(const std::string& node, const Link& link);
  void OnLinkDown(const std::string& node);
  // Takes a map that `node` has sent while the client has no cluster.
  void OnOffer(const std::string& node, SharedMap map);
  // Called when `node` has refused a link, because it is in another cluster than the client.
  void OnOtherCluster(const std::string& node);

 private:
  const SharedMap& map() const { return router_.map(); }
  void WantSeeds();
  void Ask(const std::string& address);
  void Choose();
  Task<void> Seek(std::string node);
  void TakeAddresses(const std::string& node, std::vector<std::string> found,
                     std::vector<std::string>& before);
  void StartOver();

  Host& host_;
  const std::vector<std::string>& seeds_;
  LinkPool& links_;
  Router& router_;
  std::map<std::string, std::string>& troubles_;
  kj::Function<void(SharedMap)> on_choice_;
  // While the client has no cluster: the map of each address, the addresses and host names that may
  // still bring a map, and the timer after which the client no longer waits for them.
  std::map<std::string, SharedMap> offers_;
  std::set<std::string> awaited_;
  std::optional<kj::Promise<void>> patience_;
  bool patient_ = true;
  Id128 ended_;                    // The last cluster that the client has left, or zero.
  std::set<std::string> foreign_;  // Seeds that were in another cluster while ours answered.
  // Names of nodes that are in map(), but have said that they are in another cluster now.
  std::set<std::string> estranged_;
  absl::Time unlinked_since_ = absl::InfiniteFuture();  // Since when the client has no link.
  // Unfinished look-ups of host names, and scheduled calls of StartOver(), which changes to another
  // cluster.
  std::vector<kj::Promise<void>> seeking_;
};

}  // namespace troupe
