#include "archive_follower.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "chore.h"
#include "followed_entries.h"
#include "metrics_port.h"
#include "operator_command.h"
#include "result_printer.h"
#include "troupe/ops/backup/backup_file.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

constexpr absl::Duration kLookInDirectory = absl::Milliseconds(50);
constexpr absl::Duration kLookInBucket = absl::Milliseconds(300);
// The whole archive has thousands of files, so it is listed only when no next file comes.
constexpr Backoff kListAgain{absl::Seconds(3), absl::Seconds(30)};
constexpr Backoff kFollowAgain{absl::Milliseconds(200), absl::Seconds(1)};
// A whole copy that fails late must not keep the database busy all the time.
constexpr absl::Duration kRestAfterFailureMax = absl::Minutes(1);
constexpr unsigned kSecondsToEndStep = 3;

std::atomic<bool> follower_must_end = false;

// Each step survives a kill, so a long one need not be awaited.
void EndFollower(int) {
  if (!follower_must_end.exchange(true)) ::alarm(kSecondsToEndStep);
}

absl::Duration RestAfterFailure(absl::Duration pause, absl::Duration took) {
  return pause == kFollowAgain.min ? pause : std::clamp(took, pause, kRestAfterFailureMax);
}

void RestUnlessEnding(absl::Duration rest) {
  for (const absl::Time end = absl::Now() + rest; !follower_must_end && absl::Now() < end;)
    absl::SleepFor(kLookInDirectory);
}

const char* WhyNoStep(const PointFiles& files) {
  const auto has_loss = [](const auto& file) { return !file->manifest().loss.empty(); };
  return std::ranges::any_of(files, has_loss) ? "the cluster has lost data"
                                              : "the types or their shards have changed";
}

// A place is the time of a point, its cluster, its id, and the choice of types.
struct PlaceParts {
  explicit PlaceParts(const std::string& place) {
    const std::vector<std::string> parts = absl::StrSplit(place, ' ');
    absl::Time time;
    if (parts.size() != 4 || !absl::ParseTime(absl::RFC3339_full, parts[0], &time, nullptr)) return;
    at = time;
    cluster = parts[1];
  }

  std::optional<absl::Time> at;
  std::string cluster;
};

// Returns what the rows take from a catalog.
auto ShownOfCatalog(const BackupInfo& info) {
  std::map<uint64_t, std::string> names;
  for (const HostedType& type : info.types) names[type.id] = type.name;
  return std::pair(std::move(names), info.schemas);
}

}  // namespace

void FollowOptions::AddFlags(Flags& flags) {
  flags.Add(
      {"types", "TYPE,...", "", "names of types", "Copies only these types, with their maps."},
      [this](const std::string& value) {
        types = absl::StrSplit(value, absl::ByAnyChar(", "), absl::SkipEmpty());
        return !types.empty();
      });
  flags.Switch("once", ends_at_newest,
               "Ends at the archive's newest point, or at the first error.");
  MetricsPort::AddFlag(flags, metrics);
}

void FollowOptions::RequireArchive() const {
  if (!ArchiveStore::IsArchive(archive))
    Throw(Failed(archive + " is no archive: name the place to which `troupe archive` writes"));
}

struct ArchiveFollower::Base {
  // A loss or a new schema changes rows whose entries stay as they are.
  bool CanApply(const PointManifest& next) const {
    const auto is_as_before = [this](const auto& listed) {
      const auto known = shards.find(listed.first);
      const ShardPosition& now = listed.second.position;
      return known != shards.end() && known->second.lineage == now.lineage &&
             known->second.has_losses == now.has_losses;
    };
    return std::ranges::all_of(next.shards, is_as_before) &&
           (next.catalog.empty() ||
            ShownOfCatalog(Manifest::Decode(next.catalog).info) == ShownOfCatalog(info));
  }

  PointManifest point;
  // The other members are from the point that was loaded.
  BackupInfo info;
  std::map<ShardId, ShardPosition> shards;
  MirrorSchemas types = {};
  std::vector<MirrorTable> own_tables = {};
  std::vector<const MirrorTable*> tables = {};
  std::unique_ptr<FollowedEntries> entries = nullptr;
};

ArchiveFollower::ArchiveFollower(FollowOptions options, const SavepointJudges& judges,
                                 CopyTarget& target)
    : options_(std::move(options)),
      judges_(judges),
      target_(target),
      reader_(options_.archive, options_.temp_dir) {}

ArchiveFollower::~ArchiveFollower() = default;

std::optional<absl::Time> ArchiveFollower::reached() const { return PlaceParts(place_.reached).at; }

std::string ArchiveFollower::PlaceOf(const PointManifest& point) const {
  const std::string types = absl::AsciiStrToLower(absl::StrJoin(options_.types, ","));
  return absl::StrCat(TextOfPoint(point.at), " ", point.cluster.ToString(), " ",
                      point.id.ToString(), " ", types.empty() ? "*" : types);
}

bool ArchiveFollower::Advance(Search search) {
  if (!knows_place_) place_ = target_.ReadPlace();
  knows_place_ = is_writing_ = false;
  try {
    const bool has_moved = TakeStepsOrPassDamage(search);
    knows_place_ = true;
    return has_moved;
  } catch (const Overtaken&) {
    return true;
  }
}

bool ArchiveFollower::TakeStepsOrPassDamage(Search search) {
  try {
    return TakeSteps(search);
  } catch (const kj::Exception& error) {
    const std::optional<absl::Time> at = reached();
    if (is_writing_ || !at || error.getType() == kj::Exception::Type::UNIMPLEMENTED) throw;
    // A newer base leads past a damaged file.
    const ArchiveIndex index = reader_.ReadIndex();
    const absl::Time newest = index.PointAt(absl::InfiniteFuture(), reader_.location());
    if (index.ChainOf(newest).front().to <= *at) throw;
    CopyWhole(newest, Words(error));
    return true;
  }
}

bool ArchiveFollower::TakeSteps(Search search) {
  const absl::Time newest = absl::InfiniteFuture();
  if (place_.reached.empty()) {
    CopyWhole(options_.first, "");
    return true;
  }
  CatchUpWithTarget();
  if (base_ == nullptr) {
    CopyWhole(newest, "the archive lacks the last point of the copy, or --types differs");
    return true;
  }
  using enum ArchiveReader::Steps;
  const bool one_by_one = target_.wants_each_point();
  const PointFiles files =
      reader_.StepsAfter(base_->point.at, base_->point.id, one_by_one ? kShortest : kLongest);
  if (!place_.interrupted.empty() &&
      (files.empty() || PlaceOf(files.front()->manifest()) != place_.interrupted)) {
    CopyWhole(newest, "the step that was interrupted cannot be repeated");
    return true;
  }
  if (files.empty()) {
    if (search == Search::kNextFiles) return false;
    const absl::Time at = base_->point.at;
    const ArchiveIndex index = reader_.ReadIndex();
    if (index.PointAt(newest, reader_.location()) <= at) return false;
    const std::vector<absl::Time> points = index.WholePoints();
    // The next file may have come since the first listing.
    if (reader_.StepsAfter(at, base_->point.id).empty())
      CopyWhole(one_by_one ? *std::ranges::upper_bound(points, at) : newest,
                "no file of the archive builds on the last point of the copy");
    return true;
  }
  for (auto next = files.begin(); next != files.end() && !follower_must_end;) {
    const PointFiles step(next, one_by_one ? next + 1 : files.end());
    next += std::ssize(step);
    const PointManifest& to = step.back()->manifest();
    if (!std::ranges::all_of(
            step, [this](const auto& file) { return base_->CanApply(file->manifest()); })) {
      CopyWhole(one_by_one ? to.at : newest, WhyNoStep(step));
      break;
    }
    Apply(step, [&] {
      const auto read_rows = [this](TakeRowChange take) { base_->entries->ReadRows(take); };
      Write(
          {place_.reached, PlaceOf(to), to.at, base_->info.lacks, base_->tables, false, read_rows});
    });
  }
  return true;
}

// Leaves base_ at the target's point, or null if the archive lacks that.
void ArchiveFollower::CatchUpWithTarget() {
  // The answer to a commit may have got lost, or a second copy of the program may be ahead.
  const std::optional<absl::Time> at = reached();
  while (base_ != nullptr && at && base_->point.at < *at) {
    PointFiles files =
        reader_.StepsAfter(base_->point.at, base_->point.id, ArchiveReader::Steps::kShortest);
    const auto is_beyond = [&](const auto& file) {
      return file->manifest().at > *at || !base_->CanApply(file->manifest());
    };
    files.erase(std::ranges::find_if(files, is_beyond), files.end());
    if (files.empty()) break;
    Apply(files, [] {});
  }
  if (base_ != nullptr && PlaceOf(base_->point) == place_.reached) return;
  base_ = nullptr;
  const std::vector<ArchiveName> chain = reader_.ReadIndex().ChainOf(at.value_or(absl::Time()));
  if (chain.empty()) return;
  const ArchivePoint point(reader_.Open(chain));
  if (PlaceOf(point.manifest()) == place_.reached) Load(point);
}

std::unique_ptr<ArchiveFollower::Base> ArchiveFollower::BaseOf(const ArchivePoint& point) const {
  auto base = std::make_unique<Base>(Base{point.manifest(), point.Info(), point.shards()});
  base->types = MirrorSchemas::Choose(base->info.types, SchemasOf(base->info), options_.types);
  base->own_tables = base->types.LayOutTables();
  base->tables.reserve(base->own_tables.size() + 1);
  for (const MirrorTable& table : base->own_tables) base->tables.push_back(&table);
  base->tables.push_back(&MirrorTable::Errors());
  return base;
}

void ArchiveFollower::Load(const ArchivePoint& point) {
  base_ = nullptr;
  std::unique_ptr<Base> base = BaseOf(point);
  base->entries = std::make_unique<FollowedEntries>(point.AsBackup(), base->tables, judges_,
                                                    target_.key_bytes_max());
  base_ = std::move(base);
}

void ArchiveFollower::Apply(const PointFiles& files, const std::function<void()>& pass_on) {
  StoredBackup changes{{}, [&files](ShardId shard) -> StoredBackup::Pages {
                         auto merged = std::make_shared<MergedShard>(LayersOf(files, shard),
                                                                     MergedShard::Result::kChanges);
                         return [merged] { return merged->TakePage(); };
                       }};
  for (const auto& file : files) {
    for (const auto& [shard, listed] : file->manifest().shards)
      changes.info.lineages[shard] = listed.position.lineage;
  }
  base_->entries->Step(changes, pass_on);
  base_->point = files.back()->manifest();
}

void ArchiveFollower::CopyWhole(absl::Time at, const std::string& why) {
  const ArchivePoint point = reader_.PointAt(at);
  const PointManifest& to = point.manifest();
  const std::string cluster = PlaceParts(place_.reached).cluster;
  if (!cluster.empty() && cluster != to.cluster.ToString()) {
    ThrowHopeless(
        absl::StrCat("the copy is of another cluster than ", reader_.location(),
                     ": name another copy, or to replace it, delete its state file or the row of ",
                     kPointTable));
  }
  const std::unique_ptr<Base> base = BaseOf(point);
  // A schema usually comes with one of the next points. No table shall vanish meanwhile.
  if (!base->types.lacks.empty() && at != absl::InfiniteFuture())
    return CopyWhole(absl::InfiniteFuture(), why);
  if (!base->types.lacks.empty()) {
    Throw(Failed(absl::StrCat("the newest point is incomplete: ", base->types.lacks,
                              ". Start a node that hosts this, or leave it out with --types")));
  }
  if (!why.empty())
    options_.on_note(absl::StrCat("copying all rows of ", TextOfPoint(to.at), ", because ", why));
  const bool is_whole = !options_.skips_first_copy || !place_.reached.empty();
  std::vector<std::string> warnings;
  const auto read_rows = [&](TakeRowChange take) {
    if (!is_whole) return;
    const SettledBackup backup(point.AsBackup(), judges_);
    TableFiller filler(
        base->tables, base->info.types,
        [take](const MirrorTable& table, const SqlRow& row) { take(table, row, RowChange::kPut); },
        target_.key_bytes_max());
    for (const auto& [shard, position] : point.shards())
      backup.Read(shard, [&filler](const ActorUpdate& image) { filler.Take(image); });
    warnings = filler.Finish();
  };
  Write({place_.reached, PlaceOf(to), to.at, base->info.lacks, base->tables, is_whole, read_rows});
  if (!base->info.lacks.empty()) warnings.push_back("the copy is incomplete: " + base->info.lacks);
  for (const std::string& warning : warnings) options_.on_note("warning: " + warning);
  Load(point);
}

void ArchiveFollower::Write(const CopyStep& step) {
  is_writing_ = true;
  if (!target_.Write(step)) throw Overtaken();
  is_writing_ = false;
  place_ = {step.to};
}

int RunFollower(FollowOptions options, const SavepointJudges& judges, CopyTarget& target) {
  options.on_note = PrintError;
  ArchiveFollower follower(options, judges, target);
  std::atomic<int64_t> reached_ms = 0;
  const MetricsPort port(options.metrics, [&reached_ms](MetricsText& text) {
    AddNewestPoint(text, absl::FromUnixMillis(reached_ms));
  });
  std::signal(SIGTERM, EndFollower);
  std::signal(SIGINT, EndFollower);
  Trouble trouble("the copy is paused", absl::ZeroDuration());
  absl::Duration pause, quiet = kListAgain.min;
  for (absl::Time next_listing = absl::Now(); !follower_must_end;) {
    const absl::Time began = absl::Now();
    absl::Duration rest =
        ArchiveStore::IsRemote(options.archive) ? kLookInBucket : kLookInDirectory;
    try {
      using enum ArchiveFollower::Search;
      const bool lists = options.ends_at_newest || began >= next_listing;
      const bool has_moved = follower.Advance(lists ? kWholeArchive : kNextFiles);
      if (!has_moved && options.ends_at_newest) break;
      if (has_moved) rest = quiet = absl::ZeroDuration();
      if (has_moved || lists) next_listing = absl::Now() + (quiet = kListAgain.Next(quiet));
      trouble.End();
      pause = absl::ZeroDuration();
    } catch (const OutputClosed&) {
      break;
    } catch (const kj::Exception& error) {
      if (options.ends_at_newest || error.getType() == kj::Exception::Type::UNIMPLEMENTED) throw;
      trouble.Note(Words(error));
      pause = kFollowAgain.Next(pause);
      rest = RestAfterFailure(pause, absl::Now() - began);
    }
    reached_ms = absl::ToUnixMillis(follower.reached().value_or(absl::UnixEpoch()));
    RestUnlessEnding(rest);
  }
  return 0;
}

}  // namespace troupe
