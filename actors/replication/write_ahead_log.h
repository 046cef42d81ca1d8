// WriteAheadLog: the one log of a node, to which all its workers append the changes of durable
// shards (docs/protocol.md P3.28). It does not know what the bytes mean.
//
// All that has arrived while the disk flushed one block becomes the next block (group commit). So
// the more there is to write, the less each change costs.
//
// Threads: any. Promises resolve on the loop of `host`, and dropping one cancels nothing. They wait
// while the disk is full. They reject with FAILED when the disk fails, and so do all later ones,
// because nobody knows what is on the disk then.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/actors/replication/log_format.h"
#include "troupe/runtime/host.h"

namespace troupe {

class WriteAheadLog final : public std::enable_shared_from_this<WriteAheadLog> {
 public:
  // Gets the body of a block, which may be empty, and the place where the block ends.
  using OnBlock = std::function<void(const LogPlace& end, std::string_view body)>;
  // `files` outlives all calls. The log gets `new_id` unless Read() finds one. `on_flushed` runs on
  // the thread of the files.
  WriteAheadLog(LogFiles& files, Id128 new_id, OnBlock on_flushed)
      : files_(files), id_(new_id), on_flushed_(std::move(on_flushed)) {}

  class Reader {
   public:
    virtual absl::Status Take(const LogPlace& end, std::string_view body) = 0;
    // Says that the bytes of `file` before `offset`, back to the last block, cannot be read. The
    // offset is UINT64_MAX if the file's length is not known.
    virtual void Skip(uint64_t file, uint64_t offset, const std::string& why) = 0;

   protected:
    ~Reader() = default;
  };
  // Reads the files from `first` on, which must reach at least to `end`. If its `log` is zero, the
  // first file says which log this is. Blocks, and must be the first call. After a Skip(), nothing
  // may be appended before BeginFile(). Errors: those of Take() and of the files.
  absl::Status Read(uint64_t first, const LogPlace& end, Reader& reader);

  // Resolves when `bytes` would survive a loss of power. Their size is a multiple of 8.
  kj::Promise<void> Append(Host& host, std::string_view bytes);
  // Resolves when a new file exists. Does not wait behind appended bytes that lack room.
  kj::Promise<void> BeginFile(Host& host);
  // Drops all unfinished writes. Resolves when the files may be read again.
  kj::Promise<void> Close(Host& host);

  Id128 id() const { return id_; }
  // Returns the number of the newest file, which gets the next blocks, or 0 if there is none yet.
  uint64_t file() const { return file_; }
  // Returns how many bytes were read or appended since the last BeginFile().
  uint64_t bytes() const { return bytes_; }
  // Returns the place before which all blocks are flushed.
  LogPlace flushed() const;
  bool lacks_room() const { return lacks_room_; }
  // Returns when the oldest unfinished Append() was called, or InfiniteFuture().
  absl::Time waiting_since() const;

 private:
  // Only the loop of `host` may touch the fulfiller, which its promise owns.
  struct Waiter {
    Host* host;
    std::weak_ptr<kj::Own<kj::PromiseFulfiller<void>>> fulfiller;
  };
  struct Block {
    std::string bytes = {};  // Empty, or room for the head and then the body.
    std::vector<Waiter> waiters = {};
    absl::Time since = absl::InfiniteFuture();
  };

  static kj::Promise<void> Await(Host& host, std::vector<Waiter>& waiters);
  static void Resolve(std::vector<Waiter>& waiters, const absl::Status& status);
  absl::Status ReadFile(uint64_t file, std::string_view bytes, Reader& reader);
  void Later(void (WriteAheadLog::*step)(), absl::Duration pause = absl::ZeroDuration());
  void WriteBlock();
  void FlushBlock();
  absl::Status CreateFile();

  LogFiles& files_;
  Id128 id_;
  const OnBlock on_flushed_;
  std::atomic<uint64_t> file_ = 0;
  std::atomic<uint64_t> bytes_ = 0;
  std::atomic<bool> lacks_room_ = false;

  // These belong to the thread of files_.
  uint64_t offset_ = 0;           // Where the next block goes.
  Block writing_;                 // Only its `since` is shared, and guarded by mutex_.
  std::vector<Waiter> creating_;  // They wait for the file that is being created.
  absl::Status failed_;

  mutable std::mutex mutex_;  // For all that follows. Never held while the disk is used.
  LogPlace flushed_;
  Block next_;  // Collects what is appended while writing_ is written and flushed.
  std::vector<Waiter> want_file_;
  bool running_ = false;  // The thread has a step of this log to do, and will then look for more.
  bool closed_ = false;
};

}  // namespace troupe
