// ArchiveFollower: keeps a CopyTarget at the newest point of an archive. RunFollower(): does so for
// a command, until that is stopped.
//
// It stores nothing that lasts, because the target knows its own place. For one thread. All
// functions block. Errors: those of copy_target.h. Rules: modules/sql/README.md S6 to S9.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "archive_reader.h"
#include "copy_target.h"
#include "troupe/ops/backup/backup_stream.h"
#include "troupe/ops/backup/settled_backup.h"
#include "troupe/runtime/flags.h"

namespace troupe {

struct FollowOptions {
  void AddFlags(Flags& flags);  // Those for `types`, `metrics` and `ends_at_newest`.
  void RequireArchive() const;  // Throws FAILED if `archive` is none.

  std::string archive = {};
  std::string temp_dir = DefaultDirectoryForBackups();
  std::vector<std::string> types = {};  // Empty for all.
  std::string metrics = {};
  bool ends_at_newest = false;
  // These two are for a target that has no place yet.
  absl::Time first = absl::InfiniteFuture();
  bool skips_first_copy = false;
  std::function<void(const std::string&)> on_note = [](const std::string&) {};
};

class ArchiveFollower {
 public:
  // The judges and the target outlive this object.
  ArchiveFollower(FollowOptions options, const SavepointJudges& judges, CopyTarget& target);
  ~ArchiveFollower();

  // Takes the next steps. Returns false if there is none. May be called again after an error.
  enum class Search : uint8_t { kNextFiles, kWholeArchive };
  bool Advance(Search search = Search::kWholeArchive);
  std::optional<absl::Time> reached() const;  // The time of the target's point, as last known.

 private:
  struct Base;
  struct Overtaken {};  // Another program has moved the target.

  std::string PlaceOf(const PointManifest& point) const;
  bool TakeStepsOrPassDamage(Search search);
  bool TakeSteps(Search search);
  void CatchUpWithTarget();
  std::unique_ptr<Base> BaseOf(const ArchivePoint& point) const;
  void Load(const ArchivePoint& point);
  void Apply(const PointFiles& files, const std::function<void()>& pass_on);
  void CopyWhole(absl::Time at, const std::string& why);
  void Write(const CopyStep& step);

  const FollowOptions options_;
  const SavepointJudges& judges_;
  CopyTarget& target_;
  const ArchiveReader reader_;
  CopyTarget::Place place_;
  bool knows_place_ = false;
  bool is_writing_ = false;     // An error is then not one of the archive.
  std::unique_ptr<Base> base_;  // What the next step builds on. Null until a point is loaded.
};

// Returns the exit code. Reports errors, and goes on unless they are hopeless or the command shall
// end at the newest point.
int RunFollower(FollowOptions options, const SavepointJudges& judges, CopyTarget& target);

}  // namespace troupe
