// NodeDisk: the state of durable actors in a node's data directory, as a whole. Opens it, replaces
// the write-ahead log by checkpoints, looks for damage, and sets apart what is damaged
// (docs/protocol.md P3.28, P3.31).
//
// A *seal* ties three things together: the data directory, the record store and the log. A node
// that comes back with its storage id counts as in sync wherever it was before, so it must notice
// if one of them was removed or replaced meanwhile.
//
// Used on the control loop only. The machine must have a record store. Promises reject if the disk
// fails, and must be dropped before this object is destroyed.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/actors/replication/write_ahead_log.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

class NodeDisk final : private WriteAheadLog::Reader {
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
  // Says what was found damaged, or is empty. Prepare() ends that.
  const std::string& damage() const { return damage_; }
  // If set, the record store cannot be used before Rebuild(), which copies it and calls Open().
  std::optional<RecordStore::Keep> rebuild() const { return rebuild_; }
  Task<void> Rebuild();
  // Call it when the process `self` has joined, and before its workers start. Seals a new disk.
  // After damage, notes in the checkpoint of each replica what it lacks, and begins a new log.
  // Resolves to damage().
  Task<std::string> Prepare(SharedMap map, ReplicaId self, size_t resident_bytes);
  WriteAheadLog& log() { return *log_; }
  StoredShards& stored() { return stored_; }  // The workers take their shards out.

  // These three never resolve. Call them while the workers run.
  Task<void> KeepCheckpointing(NodeWorkers& workers);
  Task<void> KeepScrubbing();  // Damage that it finds appears in RecordStore::damage().
  Task<void> KeepWatchingLog();
  // Lets the log take no more entries, and notes where it ends. Call it when the node stops.
  Task<void> EndLog();

  // Call it when the workers have ended. Resolves when Open() may be called again.
  Task<void> Close();
  Task<void> Erase();  // Erases all actors. No worker may be running.

  // Returns for how long the oldest change has waited for the log, unless the disk is full.
  absl::Duration Unfinished() const;
  bool IsFull() const;

 private:
  // The thread of the log counts its entries here.
  struct SharedNote {
    std::mutex mutex;
    LogNote note;
  };

  // Implements WriteAheadLog::Reader.
  absl::Status Take(const LogPlace& end, std::string_view body) override;
  void Skip(uint64_t file, uint64_t offset, const std::string& why) override;

  absl::Status Read();
  void NoteDamage(const std::string& what);
  Task<void> RewriteShards(SharedMap map, ReplicaId self, size_t resident_bytes);
  Task<void> NoteEndOfLog();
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
  std::shared_ptr<SharedNote> counts_;
  std::string written_note_;  // The last LogNote that this process has written.
  // The note of the last process, and what could be read of the entries that it has counted.
  LogNote noted_, found_;
  uint64_t deleted_file_ = 0;  // The newest log file that another program has deleted.
  bool has_seal_file_ = false;
  bool must_erase_ = false;
  std::string damage_;
  std::optional<RecordStore::Keep> rebuild_;
  bool rebuilding_ = false;
};

}  // namespace troupe
