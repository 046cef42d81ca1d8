// ArchiveKeeper: the writing side of an archive. It adds points, stores them, merges files, and
// deletes those that no kept point needs.
//
// Add(), Store() and Tidy() may each run on a thread of their own. They block, and throw FAILED,
// after which they may be called again. Rules: modules/archive/README.md A7, A8.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "point_writer.h"

namespace troupe {

class ArchiveKeeper {
 public:
  struct Options {
    Id128 cluster;
    uint32_t random = 0;
    absl::Duration keep = {};
    std::function<void(const std::string&)> warn = [](const std::string&) {};
  };

  // Takes the archive over, and fetches the files of its newest point. Refuses the archive of
  // another cluster, a place with other files, and a local directory that an archiver uses.
  ArchiveKeeper(const ArchiveStore& store, Options options);

  // Where a feed must go on. It has no shards if the archive has no sound point, so that the next
  // one is a base.
  CutHead Restart();
  // True if the newest point has turned out to lack a file, or to have a damaged one.
  bool needs_restart() const;
  void Add(const NewPoint& point, PendingChanges& changes);
  bool Store();  // Uploads the waiting files. Returns false if there were none.
  // Merges and deletes files. Returns false, and deletes nothing, if a later archiver has started.
  [[nodiscard]] bool Tidy();
  // Reads the next part of the newest point's local files, and begins again at their end. Otherwise
  // a damaged base would spoil all points until the next one. For the thread of Tidy().
  void Scrub();

  std::optional<absl::Time> newest_stored() const;
  std::shared_ptr<const ArchivePoint> newest() const;  // Null if there is no point.
  size_t waiting_files() const;

 private:
  void Lock();
  void Resume(std::vector<std::string> stored);
  bool MergeOnce();
  void Replace(const PointFiles& files, std::shared_ptr<const PointFile> merged);
  void RequireFiles(const PointFiles& files, const ArchiveIndex& index);
  void DropCopies();
  PointFiles StoredFilesOfNewest() const;

  const ArchiveStore& store_;
  const Options options_;
  kj::AutoCloseFd lock_;
  ArchiverStart start_;
  std::pair<absl::Time, uint64_t> scrubbed_;  // The point of a file, and an offset in it.

  mutable std::mutex mutex_;  // For the rest.
  std::shared_ptr<const ArchivePoint> newest_;
  bool lacks_file_ = false;
  absl::Time last_at_ = {};          // No later point of this archive is known.
  std::deque<ArchiveName> waiting_;  // The files of points that are not stored yet, in order.
  std::optional<absl::Time> newest_stored_;
};

}  // namespace troupe
