// ObserverRights: decides which actors may call the observers of one client (docs/protocol.md
// P6.14).
//
// An actor keeps the ref of an observer, and calls it long after the client's last call was judged.
// So each such call is judged, too: the client must have the right to call that actor now. Its
// credentials are its certificate, and the tokens that it has shown with its secret.
//
// Not thread-safe.
#pragma once

#include <optional>
#include <vector>

#include "kj/exception.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/worker/client_identity.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class ObserverRights {
 public:
  // `tokens` is the payload of an ObserveFrame: empty, or a message with a List(Data). Throws if
  // that is malformed or too large.
  ObserverRights(const ClientIdentity& client, kj::ArrayPtr<const capnp::word> tokens);

  // Returns the refusal if `call` must not reach the client.
  std::optional<kj::Exception> WhyNot(const CallHeader& call, const Authorizer& authorizer,
                                      const Registry& registry, const ClusterState& map);

 private:
  std::vector<CallMetadata> credentials_;  // The first has been the last to give a right.
};

}  // namespace troupe
