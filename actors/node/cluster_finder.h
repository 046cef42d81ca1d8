// ClusterFinder: finds the cluster of a client, and changes to another cluster when the old one has
// ended.
//
// Used on one event loop only.
#pragma once

#include <map>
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
  // All arguments outlive this object. `seeds` are the addresses that the client was given, each as
  // host:port. For each unreachable node, `troubles` has the reason.
  ClusterFinder(Host& host, const std::vector<std::string>& seeds, LinkPool& links, Router& router,
                std::map<std::string, std::string>& troubles)
      : host_(host), seeds_(seeds), links_(links), router_(router), troubles_(troubles) {}
  KJ_DISALLOW_COPY(ClusterFinder);

  // Begins to dial the seeds, and to look up those that are host names.
  void Start();
  void OnLinkUp(const std::string& node);
  void OnLinkDown();
  // Called when `node` has refused a link, because it is in another cluster than the client.
  void OnOtherCluster(const std::string& node);
  // Called when a node of another cluster has sent its map. This happens if the seeds belong to
  // different clusters. The client stays in the cluster whose map it got first.
  void OnForeignMap(const std::string& node, const ClusterState& foreign);

 private:
  const SharedMap& map() const { return router_.map(); }
  void WantSeeds();
  Task<void> Seek(std::string node);
  void TakeAddresses(const std::string& node, std::vector<std::string> found,
                     std::vector<std::string>& before);
  void BeginAnew();

  Host& host_;
  const std::vector<std::string>& seeds_;
  LinkPool& links_;
  Router& router_;
  std::map<std::string, std::string>& troubles_;
  // Names of nodes that are in map(), but have said that they are in another cluster now.
  std::set<std::string> estranged_;
  absl::Time unlinked_since_ = absl::InfiniteFuture();  // Since when the client has no link.
  // Unfinished look-ups of host names, and scheduled calls of BeginAnew(), which changes to another
  // cluster.
  std::vector<kj::Promise<void>> seeking_;
};

}  // namespace troupe
