#include "connection.h"

#include <utility>

#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kConnectLimit = absl::Seconds(2);

kj::Own<UvMachine> MachineFor(const ClusterAccess& cluster) {
  auto made = MakeMachine(cluster);
  if (!made.ok()) throw Failed(std::string(made.status().message()));
  return kj::mv(*made);
}

}  // namespace

Connection::Connection(const ClusterAccess& cluster, CallMetadata metadata)
    : machine(MachineFor(cluster)),
      client(machine->control(), {.nodes = cluster.nodes,
                                  .cluster_name = cluster.cluster_name,
                                  .name = "troupe",
                                  .metadata = std::move(metadata)}) {
  const absl::Time begun = ClientAccess(client).host().clock().Now();
  client.Connected(kConnectLimit).Wait(machine->wait_scope());
  // A relay needs a second handshake. Errors show the limit, so it is a round number.
  link_time =
      absl::Floor(2 * (ClientAccess(client).host().clock().Now() - begun), absl::Milliseconds(100));
}

}  // namespace troupe
