// MapRecord: keeps the newest cluster map on disk, so that this node knows its cluster when it is
// started again.
//
// Threads: use it only on the control loop. Without a data directory, this class does nothing.
#pragma once

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/register/register_acceptor.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class MapRecord {
 public:
  MapRecord(Self& self, MapStore& maps);
  KJ_DISALLOW_COPY(MapRecord);

  // Reads the map from disk into the MapStore. If this node's voter has a newer map, takes that one
  // instead. `voter` is the state of the voter, as read from disk. Errors: DataLoss if the map on
  // disk is damaged.
  absl::Status Load(const AcceptorState& voter);
  // Writes the newest map to disk. If a write is running, the next write begins after it.
  void Store();

 private:
  Self& self_;
  MapStore& maps_;
  bool storing_ = false;
  bool store_again_ = false;
  bool fails_ = false;  // True if the last write has failed. Only the first failure is logged.
  Tasks tasks_;
};

}  // namespace troupe
