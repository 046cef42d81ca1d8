// KeptIndexes: the indexes that the types of this program declare, how they stand in the cluster
// map, and how far each shard of one worker has got with them (README.md, I1 to I5).
//
// Used on the worker's event loop.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/schemas/state_index.h"
#include "troupe/actors/worker/local_shards.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/membership/map/index_memo.h"
#include "troupe/queries/index/index_mutations.h"
#include "troupe/queries/index/index_values.h"

namespace troupe {

struct KeptIndex {
  const ActorType* type = nullptr;
  StateIndex declared;
  IndexStanding standing = {};
  absl::Time since = {};  // When this worker first saw the present edition.

  uint64_t edition() const { return standing.edition; }  // 0 while the index is not kept.
  // Returns nothing if the actor has no state, or one that cannot be read.
  std::optional<IndexValues> ValuesOf(const ActorStore& store, const ActorId& actor,
                                      const StoredActor* stored) const;
};

// What one shard has done for one edition. The shard stores a list of these, which has every
// edition of which it has entries.
struct IndexProgress {
  uint64_t edition = 0;
  uint32_t has_filled = 0;  // The index has all actors of this shard.
  uint32_t reports = 0;     // In the type's first shard: how many shards have said that.
};

// See IndexMessage in queries.capnp.
struct IndexLetter {
  enum class Change : uint8_t { kRemove, kAdd };
  static void AppendChange(Change change, std::string_view place, std::string& changes);

  std::string_view changes = {};
  uint64_t asks_receipt = 0;
  uint64_t receipt = 0;
  bool has_filled = false;
};

class KeptIndexes {
 public:
  explicit KeptIndexes(WorkerSelf& self);

  bool empty() const { return indexes_.empty(); }
  // The indexes are sorted by type. They never move, and stand as the worker's newest map says.
  std::span<const KeptIndex> all();
  std::span<const KeptIndex> OfType(uint64_t type);
  const KeptIndex* FindEdition(uint64_t edition);  // Null unless it is current.

  // The shards of the index's type have the numbers from 0 to CountShards() - 1 here.
  uint32_t CountShards(const KeptIndex& index) const;
  std::optional<uint32_t> NumberOf(const ServingShard& shard, const KeptIndex& index) const;
  // The letters from one shard to another run in the order in which they are posted.
  void Post(ServingShard& from, const KeptIndex& index, uint64_t to, const IndexLetter& letter);

  const std::vector<IndexProgress>& ProgressOf(ServingShard& shard);
  IndexProgress ProgressOf(ServingShard& shard, uint64_t edition);
  // These two go into the shard's next batch.
  void SetProgress(ServingShard& shard, const IndexProgress& progress);
  void EraseProgress(ServingShard& shard, uint64_t edition);

 private:
  struct OfShard {
    uint64_t lineage = 0;
    Epoch epoch = 0;
    std::vector<IndexProgress> progress;  // With the changes that are in no batch yet.
  };

  OfShard& Load(ServingShard& shard);
  static void Store(ServingShard& shard, const std::vector<IndexProgress>& progress);

  WorkerSelf& self_;
  std::vector<KeptIndex> indexes_;
  SharedMap judged_;  // The map from which the standings come.
  absl::flat_hash_map<ShardId, OfShard> shards_;
};

}  // namespace troupe
