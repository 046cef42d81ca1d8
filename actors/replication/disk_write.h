// DiskWrite, DiskRead: the work that a replica of a durable shard asks of its disk
// (docs/protocol.md P3.19, P3.29).
//
// ShardReplica asks for them (shard_replica.h), and the owner of the disk performs them. Each batch
// is an *entry* of the node's write-ahead log. Now and then, a *checkpoint* replaces the entries.
// It has an *image* of each changed actor that all in-sync replicas have. The other changed actors
// are *carried*: they are stored apart, because a start must report them to the next primary. While
// the shard lacks a replica, the disk also has a *list* of the images that change (change_list.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/replica_message.h"

namespace troupe {

class RecordReader;

// Writes of one kind are done in order, each as a whole or not at all. An entry is done when it
// would survive a loss of power, and a checkpoint when reads show it.
struct DiskWrite {
  enum class Kind : uint8_t { kEntry, kCheckpoint } kind = Kind::kEntry;
  // First delete the shard's old data on disk: the shard starts again empty.
  bool starts_over = false;
  uint64_t number = 0;  // Number of this write, counted from 1 by each replica.
  uint64_t lineage = 0;
  Version position;      // The last batch that the replica has after this write.
  Version mark;          // All in-sync replicas have the batches up to this one.
  Version listed_since;  // See ChangeList.
  // The batch, or the carried actors. May borrow from the message that has caused the write.
  Updates updates;

  bool mends = false;  // Only for an entry: the replica was damaged, and is whole with this one.

  // Only for a checkpoint.
  std::string damage;  // The encoded ReplicaDamage, or empty if the replica is whole.
  bool has_cold_actors = false;
  Updates images;
  std::vector<ActorId> erased;
  enum class List : uint8_t { kIsEmpty, kGrows, kIsErased } list = List::kIsEmpty;
};

// Reads images, in the order of the ranges.
struct DiskRead {
  std::vector<IdRange> ranges = {};
  size_t bytes_max = SIZE_MAX;  // The image that reaches this size is the last.
  bool versions_only = false;   // Leaves out states and books.
  bool urgent = false;          // The whole shard waits for it.
  bool usually_short = false;   // It seldom reaches `bytes_max`, so it does not wait for scans.
  // Reads its one range from the end. ReadImages::rest is then the end of what is left.
  bool backwards = false;
  // If set, the read continues after the ranges with the list of changes, from this id on. Only
  // that part counts for `bytes_max`.
  std::optional<ActorId> list_from = std::nullopt;
  // If set, the images come from this snapshot of the disk, and do not enter the replica's store.
  std::shared_ptr<RecordReader> snapshot = nullptr;
  uint64_t number = 0;
};
struct ReadImages {
  Updates images = {};
  std::optional<ActorId> rest = std::nullopt;  // Where to continue, if `bytes_max` was reached.
  bool snapshot_lost = false;  // The record store was opened again, which ends its snapshots.
};

}  // namespace troupe
