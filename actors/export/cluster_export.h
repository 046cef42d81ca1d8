// ClusterExport: copies all actors of a running cluster as they are at one moment, for `troupe
// backup`. ImportActor() puts an actor into another cluster.
//
// For one event loop only. The actors are copied at a moment in which no method, Tell() call or
// transaction is under way. export.capnp explains how ClusterExport finds this moment. Meanwhile,
// new calls of clients wait, usually for less than 3 s.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "kj/async.h"
#include "troupe/actors/client.h"
#include "troupe/actors/export.capnp.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/replication/replica_message.h"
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

  // Pause() makes new calls of clients, timers and reminders wait. The promise that it returns
  // never resolves. To end the pause, drop this promise and call Resume().
  kj::Promise<void> Pause();
  kj::Promise<void> Resume();

 private:
  using Question = std::function<void(wire::ExportRequest::Builder)>;
  struct Shard {
    ShardId number = 0;
    ActorId name;  // Calls to this actor reach the shard. The actor need not exist.
    uint64_t copy = 0;
    std::pair<uint64_t, uint64_t> position = {};  // Epoch and seq of the last batch in the copy.
  };

  kj::Promise<Payload> Ask(const Shard& shard, const Question& question);
  kj::Promise<bool> AskAll(const Question& question, bool copies);
  Task<void> Try();
  Task<void> CopyAtOneMoment();
  Task<void> ReadShards();
  Task<void> ReadPages(const Shard& shard);

  Client& client_;
  Receiver& receiver_;
  kj::Own<CallOrigin> origin_;
  std::vector<Shard> shards_;
  std::string
      unreachable_;  // A type whose actors are only on nodes that are down, for example "Order/*".
  size_t next_ = 0;  // The index of the next shard to read.
  bool never_quiet_ = false;  // Methods or calls were under way all the time.
};

// An actor in a backup, with the pages of its StateMaps.
struct ExportedActor {
  SharedUpdate actor;
  SharedUpdate head_page;           // Null if the actor has no pages.
  std::vector<SharedUpdate> pages;  // The other pages.
};
// Takes all updates that one shard has exported, and assigns the pages to their actors.
std::vector<ExportedActor> SplitByActor(const std::vector<SharedUpdate>& updates);

// Puts an actor from a backup into another cluster. Rejects with FAILED if the actor already has a
// different state there. `origin` and `actor` must exist until the task is done.
Task<void> ImportActor(CallOrigin& origin, const ExportedActor& actor, absl::Time now);

}  // namespace troupe
