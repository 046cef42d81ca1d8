// ShardCalls: sends the requests of export.capnp from an operator's program to the shards.
//
// Used on the event loop of its client.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/ops/export.capnp.h"
#include "troupe/rpc/message_bytes.h"

namespace troupe {

// The methods of the framework that this module adds.
inline constexpr uint16_t kExportMethod = 26;  // For `troupe backup` (export.capnp).
inline constexpr uint16_t kImportMethod = 27;  // For `troupe restore` (export.capnp).
inline constexpr uint16_t kTraceMethod =
    28;  // For an actor's latest calls, and for waits (trace.capnp).
inline constexpr uint16_t kFeedMethod = 32;  // For `troupe archive` (feed.capnp).

class ShardCalls {
 public:
  // `client` must have a map. Throws FAILED if the actors of a type are only on nodes that are
  // down.
  explicit ShardCalls(Client& client);
  ShardCalls(Client& client, std::map<ShardId, ActorId> names);  // See ShardAddresses().

  std::vector<ShardId> shards() const;  // All that can have actors.
  bool Has(ShardId shard) const { return names_.contains(shard); }

  kj::Promise<Payload> Call(ShardId shard, uint16_t method, Payload params,
                            const SendOptions& options = {});
  using WriteExport = std::function<void(wire::ExportRequest::Builder)>;
  using WriteImport = std::function<void(wire::ImportRequest::Builder)>;
  kj::Promise<Payload> Export(ShardId shard, const WriteExport& write);
  kj::Promise<Payload> Import(ShardId shard, const WriteImport& write,
                              const SendOptions& options = {});
  kj::Promise<std::vector<HostedType>> ReadTypes(ShardId shard);  // Those in the map of its node.

 private:
  kj::Own<CallOrigin> origin_;
  std::map<ShardId, ActorId> names_;
};

// Runs `work` for each shard, for `at_once` at a time. Begins no more once one has failed.
kj::Promise<void> ForEachShard(std::vector<ShardId> shards, size_t at_once,
                               std::function<kj::Promise<void>(ShardId)> work);

}  // namespace troupe
