// ShardPhase: the reasons for which a shard that serves does not run all work. Usually there is
// none. A plain value.
#pragma once

namespace troupe {

struct ShardPhase {
  bool starting = false;  // The actors that must run without being called are being read.
  bool moving = false;    // The shard is being handed over to another primary (P3.14).
  bool closed = false;    // `troupe restore` is putting actors in (modules/ops/README.md P6.33).
  bool held = false;      // From a restore until `troupe release`, actors only answer reads.

  bool takes_calls() const { return !closed && !starting; }
  bool usual() const { return takes_calls() && !moving && !held; }
};

}  // namespace troupe
