// ClusterExport: copies all actors of a running cluster as they are at one moment, for `troupe
// backup`. ClusterRestore puts the actors into another cluster.
//
// For one event loop only. The actors are copied at a moment in which no method, Tell() call or
// transaction is under way. export.capnp explains how ClusterExport finds this moment. Meanwhile,
// new calls of clients wait, usually for less than 3 s.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kj/async.h"
#include "troupe/actors/client.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/ops/backup/shard_export.h"
#include "troupe/ops/export.capnp.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/task.h"

namespace troupe {

class ClusterExport {
 public:
  // Receives the copied actors of each shard, in pages. If a node dies meanwhile, all shards are
  // copied again, beginning with another call of Begin() for each shard.
  class Receiver {
   public:
    // Called before the first page of a shard, also when the shard is copied again after a failure.
    // The pages that came for this shard before the failure are then invalid.
    virtual void Begin(ShardId shard) = 0;
    // Called with each page of a shard. The root of `page` is a wire::ExportAnswer.
    virtual void Take(ShardId shard, const Payload& page) = 0;

   protected:
    ~Receiver() = default;
  };

  // `client` must have received a cluster map. Both arguments outlive this object.
  ClusterExport(Client& client, Receiver& receiver);

  // Copies all actors, and passes them to the receiver. Rejects with FAILED if a method, a Tell()
  // call or a transaction was under way at every moment. Rejects with the last error if several
  // attempts have failed, for example because nodes died.
  Task<void> Run();
  // After Run(): the types of the cluster, with the outlines that the copied actors need.
  const std::vector<HostedType>& types() const { return types_; }

 private:
  using Question = std::function<void(wire::ExportRequest::Builder)>;
  struct Shard {
    ShardId number = 0;
    ActorId name;  // Calls to this actor reach the shard. The actor need not exist.
    uint64_t copy = 0;
    uint64_t map_version = 0;
    std::pair<uint64_t, uint64_t> position = {};  // Epoch and seq of the last batch in the copy.
  };

  kj::Promise<Payload> Ask(const Shard& shard, const Question& question);
  kj::Promise<bool> AskAll(const Question& question, bool copies);
  kj::Promise<void> Resume();
  Task<void> Try();
  Task<void> CopyAtOneMoment();
  Task<void> ReadShards();
  Task<void> ReadPages(const Shard& shard);

  Client& client_;
  Receiver& receiver_;
  kj::Own<CallOrigin> origin_;
  std::vector<Shard> shards_;
  std::vector<HostedType> types_;
  size_t next_ = 0;           // The index of the next shard to read.
  bool never_quiet_ = false;  // Methods or calls were under way all the time.
};

// A backup has ages instead of times. Pass this time to DecodeExport(), so that they stay the same.
inline constexpr absl::Time kBackupNow = absl::UnixEpoch();

// ClusterRestore: puts the actors of a backup into a cluster, for `troupe restore`. No actor runs
// from the start of the restore until its end, even if nodes die or the restore is interrupted. An
// interrupted restore continues when it is run again (docs/protocol.md P6.23).
class ClusterRestore {
 public:
  // A backup, in parts that are read one at a time.
  struct Backup {
    std::string name;  // Tells this backup from others.
    size_t parts = 0;
    // Returns all updates that one shard has exported. May throw. Is called twice for each part.
    std::function<std::vector<SharedExport>(size_t part)> read;
    std::vector<HostedType> types = {};     // Those of which it has actors, with their outlines.
    std::vector<std::string> without = {};  // Names of types that the operator leaves out.
  };
  struct Outcome {
    uint64_t restored = 0;
    std::vector<std::string> refused;  // Why actors were not restored: they have another state.
    std::map<uint64_t, std::string> left_out;  // The names of such types, by their ids.
  };

  // `client` must have received a cluster map, and outlives this object.
  explicit ClusterRestore(Client& client) : client_(client), origin_(client.Origin()) {}

  // Restores nothing if a part cannot be read, if a type has no host or its schema does not fit, or
  // if the restore of another backup is unfinished. Leaves out retired types that have no host.
  Task<Outcome> Run(Backup backup);
  // Ends an interrupted restore: the actors that are in start without the others.
  Task<void> GiveUp() { return WriteNotes(""); }

 private:
  struct Actor;
  static std::vector<Actor> SplitByActor(const std::vector<SharedExport>& updates);
  kj::Promise<kj::Array<Payload>> AskAll(const std::function<void(wire::ExportRequest::Builder)>&);
  std::vector<HostedType> ChooseTypes(const Backup& backup);
  Task<void> AddOutlines(std::vector<HostedType> types);
  Task<void> WriteNotes(std::string note);
  Task<void> ImportAll(const Backup& backup);
  Task<void> ImportSome(std::vector<Actor>& left, size_t& lanes);
  Task<void> Import(const Actor& actor);

  Client& client_;
  kj::Own<CallOrigin> origin_;
  Outcome outcome_;
};

}  // namespace troupe
