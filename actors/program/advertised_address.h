// FindAdvertised: finds the numeric address at which other nodes reach this node.
//
// Nodes, gossip and clients dial only numeric addresses. So a host name in --advertise is looked up
// before the node starts. The lookup is retried until the node is a member, because after a move
// to another machine, the name may still have the old address for a while. For one event loop
// only.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kj/async.h"
#include "troupe/runtime/host.h"

namespace troupe {

class Node;

// Resolves to the numeric address of `name`, of the same family (IPv4 or IPv6) as `listen`. A
// numeric `name` is returned unchanged. While the name has no address, logs a warning and tries
// again. Rejects with FAILED if the name has only addresses at which other nodes could not reach
// this node.
kj::Promise<std::string> FindAdvertised(Host& host, std::string name, std::string listen);

// Chooses the address that a node advertises if it listens on all addresses of its machine, and
// --advertise is not set. `ours` are the addresses of the machine, and `named` are the addresses
// to which its host name resolves, all without a port. Returns FailedPrecondition if the choice is
// not clear.
absl::StatusOr<std::string> ChooseOwnAddress(const std::vector<std::string>& ours,
                                             const std::vector<std::string>& named);

// Resolves to the address that ChooseOwnAddress() chooses for this machine, with the port of
// `listen`. Rejects with FAILED if there is no clear choice.
kj::Promise<std::string> FindOwnAddress(Host& host, std::string listen);

// Looks up `name` again and again until `node` is a member, and tells `node` whenever the address
// has changed. Does nothing for a numeric name. The returned promise never resolves.
kj::Promise<void> FollowAdvertised(Host& host, Node& node, std::string name, std::string listen);

}  // namespace troupe
