// ClusterHold: reads and changes a cluster's Restoration, for `troupe restore` and `troupe
// release`.
//
// Used on the event loop of its client. Each function may be run again after an error. Rules:
// modules/ops/README.md P6.33.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/runtime/task.h"

namespace troupe {

class ClusterHold {
 public:
  struct Reading {
    Restoration restoration;
    absl::Time now;  // The cluster's time.
  };
  // Returns the wanted value, or throws to refuse. It must leave its own result as it is.
  using Next = std::function<Restoration(const Restoration& present, absl::Time now)>;

  // `client` must have received a cluster map, and outlives this object.
  explicit ClusterHold(Client& client) : client_(client) {}

  Task<Reading> Read();
  // Resolves with the new value once the primaries of all shards know it.
  Task<Restoration> Change(Next next);

  // These two fail if a restore is unfinished. A copy cannot become the service, and a service that
  // is released cannot become a copy. A copy that is released already gets the new `hosts`.
  Task<Restoration> ReleaseAsService();
  Task<Restoration> ReleaseAsCopy(std::vector<std::string> hosts);

 private:
  ShardId AnyShard() const;

  Client& client_;
  ShardCalls calls_{client_};
};

inline constexpr char kCopyIsNoService[] =
    "a copy never becomes the service, because it has made up its own orders and payments, and has "
    "given up the requests of the original: restore a backup of the original instead";

}  // namespace troupe
