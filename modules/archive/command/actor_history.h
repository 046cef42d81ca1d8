// ActorHistory: follows one actor through the points of an archive.
//
// It reads a few blocks of each file. An actor that a transaction has locked appears as it was
// before that transaction, so no version is one that was taken back. Blocks, and throws FAILED.
// Rules: modules/archive/README.md A12.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "archive_reader.h"
#include "troupe/actors/rows.h"

namespace troupe {

struct ActorVersion {
  absl::Time at = absl::InfinitePast();
  std::shared_ptr<const std::string> catalog = nullptr;  // Of that point.
  std::optional<std::string> state = std::nullopt;       // Nothing if the actor does not exist.
  // The rows of its maps, by their ids. Unset if the maps are too large to be kept.
  std::optional<std::map<uint64_t, Row>> pages = std::map<uint64_t, Row>();
  uint64_t hash_of_pages = 0;
  bool is_locked = false;
};

class ActorHistory {
 public:
  // Comparing the entries of larger maps at thousands of points would take too long.
  static constexpr size_t kKeptPageBytes = 1 << 20;
  using Take = absl::FunctionRef<void(const ActorVersion&)>;

  // `last` is the point at which the history ends. Both references outlive this object.
  ActorHistory(const ArchiveReader& reader, const ArchivePoint& last, ActorId actor);

  // Passes the version at `since`, or at the oldest point, and then each one that differs from the
  // one before it. It passes none before the actor exists. Returns the version at the last point.
  ActorVersion Read(ArchiveIndex index, absl::Time since, Take take);

 private:
  struct Stored;  // The actor's entries at one point.
  struct Plan {
    std::vector<ArchiveName> files;     // One for each point, the oldest first.
    std::map<absl::Time, size_t> uses;  // How many of them build on each point.
    absl::Time first;                   // The points before it only lead there.
  };

  Plan MakePlan(const ArchiveIndex& index, absl::Time since) const;
  void Follow(Plan plan, Take take);
  PointFiles OpenBatch(std::span<const ArchiveName> names);
  void Apply(const std::shared_ptr<const PointFile>& file, Stored& stored) const;

  const ArchiveReader& reader_;
  const ArchivePoint& last_;
  const ActorId actor_;
  std::vector<ArchiveName> opening_;  // Empty unless opening them has failed.
  ActorVersion version_;              // At the last point that was looked at.
};

}  // namespace troupe
