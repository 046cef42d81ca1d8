// WorkerRedo: the RedoWriter of one worker. Collects the entries of each round of the event loop
// for the NodeRedoLog, and writes the images of the worker's actors when that asks for them.
//
// Used on one event loop only.
#pragma once

#include <deque>
#include <string>

#include "troupe/actors/replication/redo_log.h"
#include "troupe/runtime/deferred.h"

namespace troupe {

class NodeRedoLog;

class WorkerRedo final : public RedoWriter {
 public:
  // This is worker `index` of `count`.
  WorkerRedo(NodeRedoLog& log, Host& host, size_t index, size_t count, Owner& owner)
      : log_(log), host_(host), index_(index), count_(count), owner_(owner) {}

  std::map<ShardId, RestoredCopy> Restore(const ClusterState& map) override;
  void Append(const CopyState& copy, std::string_view updates) override;
  void Erase(ShardId shard) override;

  // ---- For the NodeRedoLog
  void OnWritten(uint64_t round);
  void BeginImages(uint64_t number);  // Ends earlier ones.
  void Measure();

 private:
  struct OwnBatch {
    uint64_t round;
    ShardId shard;
    Version version;
  };

  const CopyState* FindLogged(size_t shard) const;
  void AppendEntry(const CopyState& copy, std::string_view updates);
  void OpenRound();
  void Submit();
  void TellOwner();
  kj::Promise<void> WriteImages(uint64_t number);
  bool AppendImages(size_t bytes);

  NodeRedoLog& log_;
  Host& host_;
  const size_t index_;
  const size_t count_;
  Owner& owner_;
  uint64_t cluster_ = 0;
  std::string entries_;  // Of the open round.
  uint64_t written_ = 0;
  std::deque<OwnBatch> own_batches_;  // Of primaries, which wait for the log.
  Deferred submit_{[this] { Submit(); }};
  Deferred tell_owner_{[this] { TellOwner(); }};

  struct {
    size_t shard = 0;
    ActorId next = {};         // Of that shard.
    size_t changed_bytes = 0;  // Appended since the last images.
  } images_;
  kj::Promise<void> imaging_ = nullptr;
};

}  // namespace troupe
