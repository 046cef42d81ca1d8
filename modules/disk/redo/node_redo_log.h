// NodeRedoLog: the RedoLog of a node. Takes the entries of all workers, and decides when they may
// be acknowledged, when the log is written anew, and when the node goes on without it (README.md).
//
// One rule makes it safe: while a marker may exist, workers wait until their entries are written.
//
// Threads: the writing lane runs Step(), and alone uses `appender_`. The control loop watches that
// lane. No thread uses the disk while it holds the mutex.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "troupe/actors/node_extension.h"
#include "troupe/actors/replication/redo_log.h"
#include "troupe/disk/redo/redo_appender.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class WorkerRedo;

class NodeRedoLog final : public RedoLog {
 public:
  // Reads the log, or replaces it by an empty one if it may lack something. Errors:
  // FailedPrecondition for a log of another format, Unavailable if the disk fails.
  static absl::StatusOr<std::unique_ptr<NodeRedoLog>> Open(NodeSelf& node,
                                                           std::unique_ptr<RedoFiles> files,
                                                           uint64_t slack_bytes);
  ~NodeRedoLog() noexcept(false) override { Close(); }

  Id128 id() const override { return id_; }
  std::unique_ptr<RedoWriter> StartWriter(Host& host, size_t index,
                                          RedoWriter::Owner& owner) override;
  void KeepFlushed() override;
  void Close() override;
  std::string Trouble() const override;

  // ---- For the worker with the number `index`, on its loop

  // Returns its copies that were read. Returns nullopt if the log is new.
  std::optional<std::map<ShardId, RedoContents::Copy>> Join(size_t index, Host& host,
                                                            WorkerRedo& worker);
  // Returns true if the worker must wait for WorkerRedo::OnWritten(round).
  bool Submit(size_t index, uint64_t round, std::string_view entries);
  void NoteChange() {
    if (!changed_.load(std::memory_order_relaxed)) changed_ = true;
  }
  void OnImaged(uint64_t images);  // It has submitted all that BeginImages(images) asked for.
  void OnMeasured(size_t index, uint64_t state_bytes);
  size_t waiting_bytes() const;

 private:
  using Lock = std::unique_lock<std::mutex>;
  using Marker = RedoAppender::Marker;
  struct Worker {
    Host* host = nullptr;
    WorkerRedo* redo = nullptr;  // Null until it has joined.
    uint64_t round = 0;          // The last that it has submitted.
    bool waits = false;          // For entries in `entries_`.
    uint64_t state_bytes = 0;

    void Release() const;
  };

  NodeRedoLog(NodeSelf& node, std::unique_ptr<RedoFiles> files, RedoContents read,
              uint64_t slack_bytes);
  void Step();
  kj::Promise<void> Watch();
  kj::Promise<void> RenewOften();
  bool Look();
  void Revoke();
  // The caller of all further functions holds the mutex. Those that get its lock may release it.
  absl::Status WriteEntries(Lock& lock);
  absl::Status UpdateMarker(Lock& lock, Marker marker);
  absl::Status BeginImages(Lock& lock);
  void Discard(Lock& lock, const absl::Status& why);
  bool WantsImages() const;
  void Kick(Lock& lock);
  void RemoveOldFiles();
  void StopWaiting(std::string why);
  void Fail(const absl::Status& why);
  void PostToControl(kj::Function<void()> work);

  NodeSelf& node_;
  Host& control_;
  const absl::Duration look_every_;
  const uint64_t slack_bytes_;
  const Id128 id_;
  const std::unique_ptr<RedoFiles> files_;
  RedoAppender appender_;
  std::string block_;  // That is being written, and who waits for it.
  std::vector<Worker> waiting_;

  std::atomic<bool> changed_ = true;  // Since the last images began.

  mutable std::mutex mutex_;
  std::optional<std::map<ShardId, RedoContents::Copy>> restored_;
  std::vector<Worker> workers_;
  std::string entries_;  // The next block.
  // kPartial lacks images. kNone takes no entries, and kOverflowed also has files to remove.
  enum class Contents : uint8_t {
    kWhole,
    kPartial,
    kNone,
    kOverflowed
  } contents_ = Contents::kWhole;
  bool waits_ = true;    // Workers wait for their entries.
  std::string trouble_;  // Why they do not.
  bool flushes_ = false;
  bool ended_ = false;  // The log is closed, or has failed.
  // How far the removal of the marker has come, for a write that hangs.
  enum class Revocation : uint8_t { kNone, kAsked, kEntered, kSeen, kDone };
  Revocation revocation_ = Revocation::kNone;
  bool revocable_ = false;  // The marker is not kFlushed, and is not being changed.

  struct {
    uint64_t number = 0;  // Of the last that were asked for.
    bool under_way = false;
    size_t done = 0;          // Workers.
    uint64_t file_bytes = 0;  // When they were done.
    bool overdue = false;
  } images_;
  uint64_t room_bytes_ = UINT64_MAX;

  struct {
    bool busy = false;  // A Step() runs or waits.
    bool again = false;
    uint64_t moves = 0;
    bool checks_room = true;
  } lane_;
  struct {
    bool runs = false;
    bool saw_entries = false;
    uint64_t moves = 0;
    uint64_t looks = 0;
    int stuck = 0;  // For so many looks, the lane has not moved; or has not been stuck.
    int calm = 0;
    int calm_needed = 1;  // Before workers wait again.
    uint64_t relapse_until = 0;
  } watch_;

  std::string said_;  // What the log has last said of Trouble(). Only for the control loop.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>();
  Tasks tasks_;
};

}  // namespace troupe
