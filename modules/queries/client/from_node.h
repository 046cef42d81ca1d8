// Queries and repairs for a module that calls from a node, and so has no Client.
//
// Used on the event loop of `origin`, which sends the calls. `map` is the newest cluster map.
#pragma once

#include "absl/status/statusor.h"
#include "troupe/actors/call_origin.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/queries/queries.h"
#include "troupe/queries/repairs.h"
#include "troupe/runtime/host.h"

namespace troupe {

class NodeQueries final {
 public:
  NodeQueries(Host& host, kj::Own<CallOrigin> origin, SharedMap map)
      : queries_(host, kj::mv(origin), std::move(map)) {}

  // These do the same as the functions of ActorQueries.
  kj::Promise<bool> Erase(const ActorId& actor, SendOptions options) {
    return queries_.SendErase(actor, std::move(options));
  }
  kj::Promise<ActorPage> List(uint64_t type, ActorQuery query, SendOptions options) {
    return queries_.SendList(type, std::move(query), std::move(options));
  }
  kj::Promise<uint64_t> Count(uint64_t type, ActorQuery query, SendOptions options) {
    return queries_.SendCount(type, std::move(query), std::move(options));
  }

  // Reads these actors as a query would, with their states. Leaves out those that have none.
  kj::Promise<std::vector<ListedActor>> Read(uint64_t type, const std::vector<std::string>& keys,
                                             const SendOptions& options);

  struct Patch {  // See PatchRequest in queries.capnp.
    std::string version;
    std::string reason;
    std::string claimed_name;
    Payload values;
    std::vector<uint16_t> fields;
  };
  // Resolves to the new version.
  kj::Promise<std::string> Apply(const ActorId& actor, const Patch& patch,
                                 const SendOptions& options);

 private:
  ActorQueries queries_;
};

kj::Exception StateHasChanged(const std::string& actor);  // The error for an outdated patch.

// Reads "show", "retry", and "accept" or "end" for runs, "discard" for dead letters. Errors:
// InvalidArgument.
absl::StatusOr<RepairAction> RepairActionNamed(RepairSubject subject, std::string_view name);

kj::Promise<RepairReport> Repair(kj::Own<CallOrigin> origin, const ClusterState& map,
                                 const RepairRequest& request, SendOptions options);

}  // namespace troupe
