// `troupe archive`, and the archive as a source for `troupe restore` and `troupe sql`.
#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "archive_reader.h"
#include "archiver.h"
#include "history_command.h"
#include "metrics_port.h"
#include "module_commands.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kKeptByDefault = absl::Hours(24 * 30);
constexpr absl::Duration kLastUploadLimit = absl::Seconds(5);
// A point that is older than the wanted time by more than this is worth a warning.
constexpr absl::Duration kUsualGapOfPoints = absl::Seconds(10);

constexpr const char* kArchiveHelp = R"(
  archive PLACE            keeps each second of the cluster in a directory or in rclone:REMOTE:PATH,
                           until it is stopped. restore, sql and backup --verify read it, with --at.
                           --list shows the times that it has)";
constexpr const char* kHistoryHelp = R"(
  history TYPE/KEY         lists the states that an actor has had, from the archive that --from
                           names. Needs no cluster)";

struct ArchiveRequest {
  ClusterAccess cluster;
  std::string place;
  std::string dir;
  std::string metrics;
  absl::Duration keep = kKeptByDefault;
  Archiver::Options options;
  bool lists = false;
};

absl::StatusOr<ArchiveRequest> ReadArchiveRequest(const std::vector<std::string>& arguments) {
  ArchiveRequest request;
  bool with_memory_only = false;
  const auto at_least_a_second = [](absl::Duration& out) {
    return [&out](const std::string& value) {
      out = ParseLongDuration(value).value_or(absl::ZeroDuration());
      return out >= absl::Seconds(1);
    };
  };
  Flags flags;
  AddClusterFlags(flags, request.cluster);
  flags.Words("archive: expected one place, got also", [&request](const std::string& word) {
    return std::exchange(request.place, word).empty();
  });
  flags.Text("dir", "DIR", request.dir,
             "With rclone: a directory for the files of the newest point, and those that wait.");
  flags.Add(
      {"keep", "TIME", "30d", "a time of at least 1s, such as 12h or 30d",
       "How far the archive reaches back. It has each second of the last hour, each minute of "
       "the last day, and each hour before that."},
      Flags::Parse(at_least_a_second(request.keep)));
  flags.Add(
      {"every", "TIME", "1s", "a time of at least 1s, such as 10s",
       "The time between two points. A longer one saves room if the same actors keep changing."},
      Flags::Parse(at_least_a_second(request.options.every)));
  flags.Switch("with-memory-only", with_memory_only,
               "Also stores the actors that the nodes keep only in memory.");
  flags.Switch("list", request.lists, "Prints the times that can be restored. Needs no cluster.");
  MetricsPort::AddFlag(flags, request.metrics);
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  if (request.place.empty())
    return absl::InvalidArgumentError("archive: expected a directory, or rclone:REMOTE:PATH");
  if (request.place.find("://") != std::string::npos && !ArchiveStore::IsRemote(request.place))
    return absl::InvalidArgumentError(
        "archive: expected rclone:REMOTE:PATH for a bucket, got a URL");
  // Otherwise the secrets would lie here in plain text, although the remote may encrypt them.
  if (!ArchiveStore::IsRemote(request.place) && request.place.find(':') < request.place.find('/')) {
    return absl::InvalidArgumentError(absl::StrCat("archive: expected rclone:", request.place,
                                                   " for a remote, or ./", request.place,
                                                   " for a directory"));
  }
  if (!request.lists && request.dir.empty() == ArchiveStore::IsRemote(request.place)) {
    return absl::InvalidArgumentError(
        request.dir.empty() ? "archive: with rclone, name a directory on this machine with --dir"
                            : "archive: --dir is only for a place that begins with rclone:");
  }
  if (with_memory_only) request.options.shards = FedShards::kAll;
  return request;
}

// Prints one line for each span in which the points are about equally far apart.
int ListPoints(const std::string& place) {
  const ArchiveIndex index = ArchiveReader(place, DefaultDirectoryForBackups()).ReadIndex();
  const std::vector<absl::Time> points = index.WholePoints();
  const auto rank = [&points](size_t next) {
    const absl::Duration gap = points[next] - points[next - 1];
    return (gap > absl::Seconds(15)) + (gap > absl::Minutes(30)) + (gap > absl::Minutes(90));
  };
  for (size_t first = 0, end = 1; first < points.size(); first = end++) {
    const int least = end + 1 < points.size() ? std::min(rank(end), rank(end + 1)) : 0;
    while (end < points.size() && rank(end) == least) ++end;
    std::cout << TextOfPoint(points[first]) << " to " << TextOfPoint(points[end - 1]) << "  "
              << end - first << (end - first == 1 ? " point\n" : " points\n");
  }
  for (const ArchiveName& name : index.files()) {
    if (name.has_loss)
      std::cout << "the cluster has lost data before " << TextOfPoint(name.to) << "\n";
  }
  std::cout.flush();
  index.PointAt(absl::InfiniteFuture(), place);  // Fails if the newest point lacks a file.
  return 0;
}

int RunArchiveCommand(const std::vector<std::string>& arguments) {
  const auto request = ReadArchiveRequest(arguments);
  if (!request.ok()) return RefuseArguments(request.status());
  if (request->lists) return ListPoints(request->place);
  const auto store = ArchiveStore::At(request->place, request->dir);
  Connection connection(request->cluster);
  const ClientAccess access(connection.client);
  if (request->options.shards == FedShards::kDurable &&
      std::ranges::none_of(access.map()->types, &HostedType::durable)) {
    Throw(
        Failed("this cluster keeps its actors only in memory: give its nodes a --data-dir, or let "
               "the archive store them all the same with --with-memory-only"));
  }
  const ArchiveKeeper::Options options{
      access.map()->cluster, static_cast<uint32_t>(access.host().RandomId().lo), request->keep,
      [](const std::string& warning) { PrintError("warning: " + warning); }};
  std::optional<ArchiveKeeper> keeper;
  // The event loop must keep the connections alive while the newest point is fetched.
  access.host().Offload([&] { keeper.emplace(*store, options); }).wait(connection.wait_scope());
  Archiver archiver(connection.client, *store, keeper.value(), request->options);
  int code = 0;
  try {
    const MetricsPort port(request->metrics,
                           [&](MetricsText& text) { archiver.WriteMetrics(text); });
    auto stopping = connection.machine->OnSignal({SIGTERM, SIGINT}).ignoreResult();
    std::cout << "archiving to " << request->place << std::endl;
    archiver.Run().AsPromise().exclusiveJoin(kj::mv(stopping)).wait(connection.wait_scope());
    const absl::Time late = absl::Now() + kLastUploadLimit;
    while (archiver.has_unstored_points() && absl::Now() < late)
      absl::SleepFor(absl::Milliseconds(20));
    if (archiver.has_unstored_points())
      PrintError("warning: the last points are not stored, and wait in " + store->local());
  } catch (const kj::Exception& error) {
    PrintError(Words(error));
    code = 1;
  }
  // A merge may take hours, and all files survive a kill anyway.
  std::_Exit(code);
}

// After a loss, the newest point may be that of an empty cluster.
void RefuseToGuessAfterLoss(const ArchiveIndex& index, const std::string& place) {
  const auto loss =
      std::ranges::find_if(index.files().rbegin(), index.files().rend(), &ArchiveName::has_loss);
  if (loss == index.files().rend()) return;
  const absl::Time before = loss->is_base() ? loss->to - absl::Milliseconds(1) : loss->from;
  Throw(Failed(absl::StrCat("the cluster of ", place, " has lost data before ",
                            TextOfPoint(loss->to), ": take the last point before that with --at ",
                            TextOfPoint(before), ", or the newest one with --at now")));
}

std::optional<OpenedBackup> OpenPoint(const BackupSource& source, Progress& progress) {
  if (!ArchiveStore::IsArchive(source.path)) return std::nullopt;
  const absl::Time now = absl::Now();
  const absl::Time wanted = source.at.empty()
                                ? absl::InfiniteFuture()
                                : ParsePointInTime(source.at, now, absl::LocalTimeZone());
  if (wanted > now + kUsualGapOfPoints && !source.at.empty())
    Throw(Failed(absl::StrCat("--at ", source.at, " is in the future: ", TextOfPoint(wanted))));
  progress.Begin("opening the archive");
  const ArchiveReader reader(source.path, source.temp_dir);
  if (source.at.empty() && source.changes_cluster)
    RefuseToGuessAfterLoss(reader.ReadIndex(), source.path);
  const ArchivePoint point = reader.PointAt(wanted);
  progress.End();
  const absl::Time at = point.manifest().at;
  if (const absl::Duration gap = std::min(wanted, now) - at; gap > kUsualGapOfPoints) {
    PrintError(absl::StrCat("note: this is the point ", TextOfPoint(at), ", ",
                            absl::FormatDuration(absl::Trunc(gap, absl::Seconds(1))),
                            source.at.empty()
                                ? " ago: the archive has no later one"
                                : " before the wanted time: the archive has none in between"));
  }
  return OpenedBackup{absl::StrCat(source.path, " at ", TextOfPoint(at)), point.AsBackup()};
}

}  // namespace

void AddArchiveCommands(ModuleCommands& modules) {
  modules.help_entries["archive"] = kArchiveHelp;
  modules.commands.push_back({"archive", RunArchiveCommand});
  modules.help_entries["history"] = kHistoryHelp;
  modules.commands.push_back({"history", RunHistoryCommand});
  modules.open_archive = OpenPoint;
}

}  // namespace troupe
