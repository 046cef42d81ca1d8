// Archiver: reads a cluster's changes each second, and adds points to an archive.
//
// Used on the event loop of its client. Other threads write, upload and merge the files, so a slow
// disk or bucket never prolongs a hold. Rules: modules/archive/README.md.
#pragma once

#include <atomic>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "archive_keeper.h"
#include "chore.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/metrics/metrics_text.h"

namespace troupe {

class Archiver final : private FeedSink {
 public:
  struct Options {
    absl::Duration every = absl::Seconds(1);
    FedShards shards = FedShards::kDurable;
  };

  // The references outlive this object. `client` must have received a cluster map.
  Archiver(Client& client, const ArchiveStore& store, ArchiveKeeper& keeper, Options options);
  ~Archiver() noexcept {}

  // Goes on through faults, and reports them. Rejects only if it must not write any more.
  Task<void> Run();
  bool has_unstored_points() const;
  void WriteMetrics(MetricsText& text) const;  // Any thread may call it.

 private:
  void BeginScan(ShardId shard) override { pending_->BeginScan(shard); }
  void BeginRun(ShardId shard) override { pending_->BeginRun(shard); }
  void TakeScanned(ShardId shard, const Updates& page) override;
  void TakeChanges(ShardId shard, const Updates& page) override;
  void Write(absl::FunctionRef<void()> write);

  absl::Time Now() const;
  bool is_writing() const;
  void RestartIfNeeded();
  Task<void> Step();
  void AddPoint(CutHead cut, const ClusterState& map);
  kj::Promise<void> AskForSchemas();
  void RecordBackup();

  Client& client_;
  const ArchiveStore& store_;
  ArchiveKeeper& keeper_;
  const Options options_;
  const Id128 cluster_;
  JsonCalls json_calls_;
  std::map<uint64_t, JsonCalls::SharedSchema> schemas_;  // By type.

  std::shared_ptr<PendingChanges> pending_;
  std::optional<ClusterFeed> feed_;
  bool has_failed_ = true;  // The changes since the last point are lost, and must be read again.
  absl::Duration pause_;    // Before the next restart after such a failure.
  absl::Time next_restart_ = absl::InfinitePast();
  absl::Time next_point_ = absl::InfinitePast();
  absl::Time next_record_ = absl::InfinitePast();
  kj::Promise<void> recording_ = nullptr;
  Trouble no_point_;
  Trouble unwritten_{"the archive gets no points", absl::ZeroDuration()};

  mutable std::mutex mutex_;  // For these three.
  ClusterFeed::Counts counts_, counts_of_former_feeds_;
  size_t open_scans_ = 0;
  std::atomic<bool> is_replaced_ = false;  // By a later archiver.

  // These must stay last, because their threads use the other members.
  Chore storing_;
  Chore tidying_;
  std::future<void> writing_;
};

}  // namespace troupe
