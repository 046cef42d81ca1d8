// NodeDisk: the state of durable actors in a node's data directory, as a whole. Opens it, replaces
// the write-ahead log by checkpoints, and looks for damage (docs/protocol.md P3.28, P3.31).
//
// A *seal* ties three things together: the data directory, the record store and the log. A node
// that comes back with its storage id counts as in sync wherever it was before, so it must notice
// if one of them was removed or replaced meanwhile.
//
// Used on the control loop only. The machine must have a record store. Promises reject if the disk
// fails, and must be dropped before this object is destroyed.
#pragma once

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/actors/replication/write_ahead_log.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

class NodeDisk {
 public:
  // Both arguments outlive this object.
  NodeDisk(Machine& machine, const DiskOptions& options) : machine_(machine), options_(options) {}
  KJ_DISALLOW_COPY(NodeDisk);

  // Returns FailedPrecondition if a machine without a record store has durable actors on its disk.
  static absl::Status CheckUnused(DataDirectory& directory);

  // Reads the log, and blocks meanwhile. Needs no room on the disk. Call it before the node
  // joins. Damage is no error, but sets damage(). Errors: FailedPrecondition for another
  // format; Unavailable.
  absl::Status Open();
  // Says what is damaged, or is empty if nothing is. A node with damage must join without its
  // replicas.
  const std::string& damage() const { return damage_; }
  // Call it when the node has joined, and before its workers start. Erases all actors if files are
  // damaged, and seals a new disk.
  Task<void> Prepare(Id128 cluster);
  WriteAheadLog& log() { return *log_; }
  StoredShards& stored() { return stored_; }  // The workers take their shards out.

  // These three never resolve. Call them while the workers run.
  Task<void> KeepCheckpointing(NodeWorkers& workers);
  Task<void> KeepScrubbing();  // Damage that it finds appears in RecordStore::damage().
  Task<void> KeepWatchingLog();
  // Notes how far the log is flushed, so that a start can tell damage from a torn write.
  Task<void> NoteEndOfLog();

  // Call it when the workers have ended. Resolves when Open() may be called again.
  Task<void> Close();
  Task<void> Erase();  // Erases all actors. No worker may be running.

  // Returns for how long the oldest change has waited for the log, unless the disk is full.
  absl::Duration Unfinished() const;
  bool IsFull() const;

 private:
  absl::Status Read();
  absl::Status CheckEndOfLog() const;
  void Reset();
  Task<void> WriteSeal(uint64_t first_file);
  kj::Promise<void> WriteSealFile(std::string_view text);
  Task<bool> IsCheckpointDue(NodeWorkers& workers, absl::Duration age);
  kj::Promise<void> Sleep(absl::Duration time) const;

  Machine& machine_;
  const DiskOptions& options_;
  Host& host_ = machine_.control();
  RecordStore& records_ = *machine_.record_store();
  std::shared_ptr<WriteAheadLog> log_;
  StoredShards stored_;
  Id128 cluster_;            // Zero until the record store has a seal.
  uint64_t first_file_ = 1;  // The oldest file of the log that a start needs.
  LogPlace noted_end_;
  uint64_t deleted_file_ = 0;  // The newest log file that another program has deleted.
  bool has_seal_file_ = false;
  bool must_erase_ = false;
  std::string damage_;
};

}  // namespace troupe
