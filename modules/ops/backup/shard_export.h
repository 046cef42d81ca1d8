// ShardExport: copies the actors of one shard for `troupe backup`, and hands out the exported copy
// in pages.
//
// Does no I/O. Used by the worker that owns the shard, while this node is the primary of the shard.
// An exported copy shares the states of the actors with the ActorStore, so it takes little memory
// until the actors change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/ops/export.capnp.h"
#include "troupe/rpc/payload.h"

namespace troupe {

class Journals;

// An actor or a row, as a backup has it.
struct ExportedActor {
  ActorId actor;
  Row state;
  BooksSummary summary = {};
  std::string journal = {};  // Of its Resume(), which repeats its calls after a restore.

  std::string EncodeBooks(absl::Time now) const;
};
using SharedExport = std::shared_ptr<const ExportedActor>;

class ShardExport {
 public:
  // Makes an exported copy of the actors, as they are after the last batch. Returns the number of
  // the exported copy. `journals` is null if the shard runs no actors.
  uint64_t Copy(const ShardReplica& replica, const Journals* journals, absl::Time now);
  // Writes page `page` of the exported copy `number` to `out`. Returns NotFound if there is no such
  // exported copy or page, and InvalidArgument if the books of an actor are malformed.
  absl::Status GetPage(absl::Time now, uint64_t number, uint32_t page,
                       wire::ExportAnswer::Builder out);
  // Drops the exported copies that nobody has used since then. Their numbers are not used again.
  void ForgetUnused(absl::Time since);

 private:
  struct Export {
    uint64_t number = 0;
    std::vector<std::pair<ActorId, StoredActor>> actors;
    std::vector<size_t> pages;  // The index of the first actor of each page.
    absl::Time used;
  };

  uint64_t begun_ = 0;
  std::vector<Export> exports_;
};

// Returns true if all in-sync copies have all changes of the shard, and if no actor has a
// savepoint.
bool IsQuiet(const ShardReplica& replica);

// The contents of an ImportRequest.
struct ActorImport {
  SharedExport actor;  // Null if the request has only rows.
  RowChanges rows;
};

// Encodes as many ImportRequests as `actors` need, and decodes one for the actor `to`. The decoder
// returns InvalidArgument if the request is malformed.
std::vector<Payload> EncodeImports(const std::vector<SharedExport>& actors, absl::Time now);
absl::StatusOr<ActorImport> DecodeImport(const ActorId& to, const Payload& request, absl::Time now);

// Decodes the actors of a page. Errors: InvalidArgument.
absl::StatusOr<std::vector<SharedExport>> DecodeExport(wire::ExportAnswer::Reader page,
                                                       absl::Time now);

}  // namespace troupe
