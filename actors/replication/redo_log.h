// RedoLog: the log on a node's disk from which its next process gets the copies that are not
// durable (docs/protocol.md P3.28). RedoWriter: one worker's access to it. The module `disk`
// implements both.
//
// Threads: use a RedoLog on the control loop, and a RedoWriter on the loop of its worker.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "troupe/actors/replication/restored_copy.h"
#include "troupe/runtime/host.h"

namespace troupe {

struct CopyState;

class RedoWriter {
 public:
  class Owner {
   public:
    virtual const CopyState* FindCopy(ShardId shard) const = 0;  // Null if the worker has none.
    virtual size_t shard_count() const = 0;
    // Called when the log has a batch that a primary has appended.
    virtual void OnLogged(absl::Time now, ShardId shard, Version batch) = 0;
    virtual void OnRoundsLogged() = 0;  // Called when logged() has risen.

   protected:
    ~Owner() = default;
  };
  virtual ~RedoWriter() noexcept(false) = default;

  // Returns the copies of this worker that the last process has left. Call it first, with a map
  // that has this process, and make all these copies at once.
  virtual std::map<ShardId, RestoredCopy> Restore(const ClusterState& map) = 0;
  // Appends the position of `copy`, and the updates that it has just applied.
  virtual void Append(const CopyState& copy, std::string_view updates) = 0;
  virtual void Erase(ShardId shard) = 0;

  // These two count rounds of the event loop. What has been appended so far may be acknowledged
  // once logged() has reached the present value of appended().
  uint64_t appended() const { return appended_; }
  uint64_t logged() const { return logged_; }

 protected:
  uint64_t appended_ = 0;
  uint64_t logged_ = 0;
};

class RedoLog {
 public:
  virtual ~RedoLog() noexcept(false) = default;  // Calls Close().

  // Returns the same id as in the last process if the log has all that this process acknowledged.
  virtual Id128 id() const = 0;
  // Called once on the loop of each worker. The log and `owner` outlive the writer.
  virtual std::unique_ptr<RedoWriter> StartWriter(Host& host, size_t index,
                                                  RedoWriter::Owner& owner) = 0;
  // From now on, what the log acknowledges would also survive a loss of power.
  virtual void KeepFlushed() = 0;
  virtual void Close() = 0;  // Flushes the log, and blocks meanwhile. The workers must have ended.
  // Returns why the node goes on without its log, or an empty text if it does not.
  virtual std::string Trouble() const = 0;
};

}  // namespace troupe
