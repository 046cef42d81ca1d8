#include "connection.h"

#include <utility>

#include "troupe/actors/client_access.h"
#include "troupe/membership/service/operator_call.h"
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

void Connection::ChangeMemo(const ClusterAccess& cluster, SetMemo change) {
  constexpr absl::Duration kChangeLimit = absl::Seconds(15);
  const ClientAccess access(client);
  const SharedMap map = access.map();  // A copy, because the client replaces its map.
  if (map == nullptr) Throw(Disconnected("the cluster has been replaced"));
  OperatorRequest request{OperatorRequest::Kind::kSetMemo, {}};
  request.memo = std::move(change);
  absl::Status status = absl::UnavailableError("no node is up");
  for (const NodeEntry& node : map->nodes) {
    if (!absl::IsUnavailable(status) || !node.alive() || node.addresses.empty()) continue;
    status = AskNode(machine->control(), access.RouteTo(node.name).value_or(node.addresses.front()),
                     cluster.cluster_name, request, kChangeLimit)
                 .wait(wait_scope())
                 .status;
  }
  if (!status.ok()) Throw(Failed(std::string(status.message())));
}

}  // namespace troupe
