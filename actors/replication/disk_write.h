// DiskWrite, DiskRead: what a copy of a durable shard asks of its disk (docs/protocol.md P3.19,
// P3.29).
//
// ShardReplica asks for them (shard_replica.h), and the owner of the disk performs them. The disk
// has *images* of acknowledged actors, and a *log* of all else: its record 0 has the actors that
// were not acknowledged yet when the images were written, and each further record has later
// updates. While the shard lacks a copy, the disk also has a *list* of the images that change.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/replica_message.h"

namespace troupe {

class RecordReader;

// Writes are done in order, each as a whole or not at all.
struct DiskWrite {
  uint64_t number = 0;  // Number of this write, counted from 1 in each process.
  bool anew = false;  // First delete the shard's old records on disk: the shard starts again empty.
  uint64_t lineage = 0;
  Version position;      // The last batch that the copy has after this write.
  Version mark;          // All in-sync copies have the batches up to this one.
  Version listed_since;  // See ChangeList.
  uint32_t index = 0;    // Of the record with `updates`.
  Updates updates;       // May borrow from the message that has caused the write.

  // With the index 0, the write begins a new log, and also changes images.
  uint32_t old_records = 0;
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
  // If set, the read goes on in the list, from this id. Only that part counts for `bytes_max`.
  std::optional<ActorId> list_from = std::nullopt;
  // If set, the read is of this snapshot, and the store does not get its images.
  std::shared_ptr<RecordReader> snapshot = nullptr;
  uint64_t number = 0;
};
struct ReadImages {
  Updates images = {};
  std::optional<ActorId> rest = std::nullopt;  // Where the read has ended, if it has ended early.
  bool snapshot_lost = false;
};

}  // namespace troupe
