// ConnectionRelay: connects clients to members of the cluster that they cannot reach themselves
// (rpc/route.h).
//
// The relay dials only addresses that are in the cluster map. In a cluster with certificates, it
// serves only peers that have one. It passes the bytes on unchanged, so the member checks the
// client's certificate and permissions as usual.
//
// Used on the control loop only. Must outlive its tasks.
#pragma once

#include <optional>
#include <string>

#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/worker/address_counts.h"
#include "troupe/membership/membership.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/task.h"

namespace troupe {

class ConnectionRelay {
 public:
  ConnectionRelay(Host& host, NodeWorkers& workers) : host_(host), workers_(workers) {}
  KJ_DISALLOW_COPY(ConnectionRelay);

  // Answers a connection whose preamble has asked for a relay. If the client wants this node
  // itself, returns the greeting that follows. Otherwise a task in `tasks` takes the stream, and
  // passes its bytes on. Rejects if the client is refused. The caller sets the time limit.
  Task<std::optional<Greeting>> Answer(Accepted& client, const Membership& membership,
                                       kj::TaskSet& tasks);

 private:
  bool MayDialFor(const std::string& address);
  kj::Promise<Dialed> DialMember(const Accepted& client, const std::string& wanted,
                                 const Membership& membership);

  Host& host_;
  NodeWorkers& workers_;
  AddressCounts open_;  // Connections that are passed on, or wait for that.
  // Limits the rate of dials. Each dial adds kTimePerDial, and none is allowed while this time is
  // in the future.
  absl::Time dials_paid_ = absl::InfinitePast();
  AddressCounts dials_of_;  // The dials for each address since `dials_counted_`.
  absl::Time dials_counted_ = absl::InfinitePast();
};

}  // namespace troupe
