#include "backup_command.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "connection.h"
#include "operator_command.h"
#include "progress.h"
#include "release_command.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/ops/backup/backup_directory.h"
#include "troupe/ops/backup/backup_stream.h"
#include "troupe/ops/backup/cluster_export.h"
#include "troupe/ops/backup/cluster_restore.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/os/child_process.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr size_t kRefusedShown = 10;
constexpr int kExitIncomplete = 3;  // The backup is stored and can be restored, but is not whole.
constexpr auto kLookAtUploadEvery = 50 * kj::MILLISECONDS;

struct BackupRequest {
  ClusterAccess cluster;
  std::string path;                  // Empty with `pipe_to`.
  std::vector<std::string> pipe_to;  // A program and its arguments.
  bool full = false;
  bool temporary = false;
  int keep = 0;  // 0 keeps all.
  ExportOptions options;
};

// Returns the same backup, which shows how far it has been read. Readers take the shards in order.
StoredBackup WithProgress(const StoredBackup& backup, Progress& progress) {
  const auto bytes = std::make_shared<uint64_t>();
  return {backup.info, [&backup, &progress, bytes](ShardId shard) -> StoredBackup::Pages {
            const auto& shards = backup.info.lineages;
            const auto done = std::distance(shards.begin(), shards.find(shard));
            if (done == 0) *bytes = 0;
            return [&progress, bytes, done, all = shards.size(), next = backup.open(shard)] {
              auto page = next();
              if (page) *bytes += page->bytes().size();
              progress.Set(absl::StrCat(done + !page, " of ", all, " shards, ", Megabytes(*bytes)));
              return page;
            };
          }};
}

std::string MadeAt(const BackupInfo& info) {
  return absl::FormatTime("made at %F %T UTC", info.made_at, absl::UTCTimeZone());
}

// Returns the exit code.
int WarnIfIncomplete(const BackupInfo& info) {
  if (info.lacks.empty()) return 0;
  PrintError("warning: the backup is incomplete: " + info.lacks);
  return kExitIncomplete;
}

// Reads the whole backup, and says what it has.
void Verify(const OpenedBackup& stored, const BlobSupport& support, Progress& progress) {
  progress.Begin("checking actors");
  const BackupContents contents = BackupContents::Of(WithProgress(stored.backup, progress));
  const auto calls = std::ranges::count_if(contents.letters, &OpenLetter::is_call);
  const BlobSum blobs =
      stored.with_blobs ? support.Verify(*stored.with_blobs, progress) : BlobSum();
  progress.End();
  std::cout << stored.name
            << (stored.backup.info.lacks.empty() ? " is whole: " : " is incomplete: ")
            << contents.actors << " actors, " << calls << " calls under way, " << blobs.blobs
            << " blobs, " << Megabytes(contents.bytes + blobs.bytes) << ", "
            << MadeAt(stored.backup.info) << std::endl;
}

// ---- Backing up

Exported Export(Connection& connection, ExportOptions options, BackupSink& sink, BlobCopier& blobs,
                Progress& progress) {
  options.before_cut = [&blobs] { return blobs.Hold().AsPromise(); };
  options.after_actors = [&blobs] { return blobs.Copy().AsPromise(); };
  Exported out = ExportActors(connection, std::move(options), sink, progress);
  for (const auto& schema : FetchSchemas(connection)) {
    if (!out.left_out.contains(schema->id()))
      out.info.schemas.emplace_back(schema->encoded().bytes());
  }
  if (const std::string lacks = blobs.lacks(); !lacks.empty())
    absl::StrAppend(&out.info.lacks, out.info.lacks.empty() ? "" : "; ", lacks);
  std::vector<std::string> left_out;
  for (const HostedType& type : ClientAccess(connection.client).map()->types) {
    if (out.left_out.contains(type.id)) left_out.push_back(type.name);
  }
  if (!left_out.empty()) {
    std::cerr << "left out the memory-only types " << Printable(absl::StrJoin(left_out, ", "))
              << "; --with-memory-only includes them" << std::endl;
  }
  return out;
}

// The backup is good even if this fails, so the command still succeeds.
void RecordBackup(Connection& connection, const BackupInfo& info) {
  const auto error = kj::runCatchingExceptions([&] {
    ClusterExport::Record(connection.client, info.made_at).Wait(connection.wait_scope());
  });
  KJ_IF_MAYBE (e, error)
    PrintError("warning: the backup is stored, but the metric of its age does not know: " +
               Words(*e));
}

void PruneBackups(BackupWriter& writer, const std::string& directory, size_t keep,
                  const BlobSupport& support) {
  const BackupWriter::Pruned pruned = writer.Prune(keep);
  const size_t blobs = pruned.blob_lists ? support.Prune(directory, *pruned.blob_lists) : 0;
  std::cout << "deleted " << pruned.deleted << " old backups and " << blobs << " blobs"
            << std::endl;
  if (pruned.of_other_clusters == 0) return;
  std::cout << "kept " << pruned.of_other_clusters
            << " old backups of another cluster: delete them by hand when they are not needed"
            << std::endl;
}

int BackUpToDirectory(const BackupRequest& request, const BlobSupport& support) {
  Connection connection(request.cluster);
  Progress progress;
  // The event loop must keep the connections alive while a large backup is read.
  const auto offload = [&connection](kj::Function<void()> work) {
    ClientAccess(connection.client).host().Offload(kj::mv(work)).wait(connection.wait_scope());
  };
  std::optional<BackupWriter> writer;
  progress.Begin("checking the directory");
  offload([&, cluster = ClientAccess(connection.client).map()->cluster] {
    using enum BackupWriter::Kind;
    writer.emplace(request.path, cluster, request.full ? kFull : kChanges);
  });
  if (!writer->trouble().empty())
    PrintError("warning: this backup is a full one, because the last cannot be restored: " +
               writer->trouble());
  const auto blobs =
      support.CopierTo(request.path, writer->earlier_blobs(), connection.client, progress);
  const BackupInfo info = Export(connection, request.options, *writer, *blobs, progress).info;
  const std::string file = writer->Finish(info, blobs->copied());
  std::cout << "wrote " << Megabytes(std::filesystem::file_size(file)) << " of actors" << std::endl;
  offload([&] { Verify(OpenBackup({file}, nullptr, progress), support, progress); });
  if (!info.lacks.empty()) {
    if (request.keep > 0)
      std::cout << "deleted no old backups, because this one is incomplete" << std::endl;
    return WarnIfIncomplete(info);
  }
  if (!request.temporary) RecordBackup(connection, info);
  if (request.keep > 0)
    PruneBackups(*writer, request.path, static_cast<size_t>(request.keep), support);
  return 0;
}

// Starts the program, and returns it with the pipe to its standard input.
std::unique_ptr<ChildProcess> StartUpload(const std::vector<std::string>& command,
                                          kj::AutoCloseFd& pipe) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) ThrowUnwritable("a pipe");
  const kj::AutoCloseFd input(ends[0]);
  pipe = kj::AutoCloseFd(ends[1]);
  auto started = ChildProcess::Start({.program = command.front(),
                                      .arguments = command,
                                      .channel_variable = "TROUPE_UNUSED_CHANNEL",
                                      .channel_type = SOCK_STREAM,
                                      .input = input.get()});
  if (!started.ok()) throw Failed(std::string(started.status().message()));
  return *std::move(started);
}

int BackUpToPipe(const BackupRequest& request, const BlobSupport& support) {
  const bool uploads = !request.pipe_to.empty();
  if (!uploads && ::isatty(STDOUT_FILENO) == 1)
    throw Failed("expected a pipe or a file for the backup, got a terminal");
  Connection connection(request.cluster);
  Progress progress;
  std::optional<BackupStream> stream;
  kj::AutoCloseFd pipe(uploads ? -1 : ::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0));
  // If the backup fails, the program is killed before `stream` closes the pipe. Otherwise it would
  // take the end of its input for the end of the backup, and store half of one.
  const auto upload = uploads ? StartUpload(request.pipe_to, pipe) : nullptr;
  const std::string name = uploads ? request.pipe_to.front() : "the standard output";
  stream.emplace(ClientAccess(connection.client).host(), kj::mv(pipe), "to " + name);
  const auto blobs = support.CopierTo(*stream, connection.client, progress);
  const auto [info, actors, left_out] =
      Export(connection, request.options, *stream, *blobs, progress);
  progress.Begin("waiting for " + name);
  stream->Finish(info, blobs->copied()).wait(connection.wait_scope());
  if (upload != nullptr) {
    while (!upload->ended())
      ClientAccess(connection.client)
          .timer()
          .afterDelay(kLookAtUploadEvery)
          .wait(connection.wait_scope());
    if (const int status = upload->End(); status != 0)
      throw Failed(
          absl::StrCat("the backup is not stored, because ", name, " ", HowItEnded(status)));
  }
  progress.End();
  if (!request.temporary && info.lacks.empty()) RecordBackup(connection, info);
  (uploads ? std::cout : std::cerr)
      << "wrote a full backup to " << name << ": " << actors << " actors, "
      << support.Sum(blobs->copied().list).blobs << " blobs, " << Megabytes(stream->size()) << ", "
      << MadeAt(info) << std::endl;
  return WarnIfIncomplete(info);
}

// ---- Restoring

constexpr char kHowToRelease[] =
    "the cluster is held: you can read and inspect it, but nothing runs until you release it:\n"
    "  troupe release --as-service                 if it takes the place of the original\n"
    "  troupe release --as-copy --allow HOST,...   for staging, or to rehearse a restore";

int GiveUpRestore(const ClusterAccess& cluster) {
  Connection connection(cluster);
  ClusterRestore::GiveUp(connection.client).Wait(connection.wait_scope());
  std::cout << "all shards are open; calls and transactions that were under way in the backup may "
               "be lost, doubled or half done"
            << std::endl;
  if (ClusterHold(connection.client).Read().Wait(connection.wait_scope()).restoration.held())
    std::cout << kHowToRelease << std::endl;
  return 0;
}

void PrintWaitingWork(const WaitingWork& work, uint64_t calls) {
  const auto line = [](uint64_t count, const char* what) {
    std::cout << "  " << count << ' ' << what << '\n';
  };
  std::cout << "when the cluster is released:\n";
  line(work.overdue_reminders, "overdue reminders run");
  line(work.open_workflows, "workflows go on");
  line(work.timeouts, "time-outs and sleeps of these are over");
  line(work.open_requests, "unanswered requests and offloads are sent again, except by a copy");
  line(work.noted_requests, "requests are sent if their workflows compensate, except by a copy");
  line(calls, "calls between actors go on");
  line(work.open_methods, "waiting methods are replayed");
  line(work.expiries, "actors expire");
  if (work.other_wakes > 0) line(work.other_wakes, "actors wake for the work of other modules");
  if (work.unreadable > 0) line(work.unreadable, "actors have work that this command cannot read");
}

void PrintLeftOutWorkflows(const WaitingWork& work) {
  if (work.open_workflows + work.ended_workflows + work.unreadable == 0) return;
  std::cout << "left out its workflows, " << work.open_workflows << " open and "
            << work.ended_workflows << " ended ones, because they may have gone on since:\n";
  for (const std::string& name : work.workflow_names) std::cout << "  " << name << '\n';
  if (work.workflow_names.size() < work.open_workflows) std::cout << "  ...\n";
  std::cout << "to get them, too, erase the actor and restore it with --with-workflows"
            << std::endl;
}

void RefuseLiveData(Connection& connection) {
  const uint64_t actors =
      ClusterRestore::CountLiveActors(connection.client).Wait(connection.wait_scope());
  if (actors == 0) return;
  if (ClusterHold(connection.client).Read().Wait(connection.wait_scope()).restoration.held()) {
    throw Failed(absl::StrCat("this cluster has ", actors,
                              " actors from a restore, and waits for `troupe release`. To restore "
                              "more into it, add --yes"));
  }
  throw Failed(absl::StrCat(
      "this cluster is in use: it has ", actors,
      " actors. A restore holds the whole cluster until you release it, and brings back the actors "
      "that were "
      "erased since the backup, but sets no actor back. Restore into a new cluster, or only one "
      "actor with --actor, or add --yes to confirm this"));
}

struct RestoreRequest {
  ClusterAccess cluster;
  BackupSource source;
  RestoreOptions options;
  std::string only;      // The name of an actor.
  bool may_mix = false;  // The cluster may have actors already.
  bool releases = false;
};

// Refuses, before anything has changed, a restore that would end in an error or without actors.
void RefuseWrongBackup(Connection& connection, const RestoreRequest& request,
                       const OpenedBackup& stored, const ClusterRestore& restore) {
  const BackupInfo& info = stored.backup.info;
  if (request.releases &&
      (info.restoration.is_copy ||
       ClusterHold(connection.client).Read().Wait(connection.wait_scope()).restoration.is_copy)) {
    throw Failed(absl::StrCat(
        info.restoration.is_copy ? "the backup is that of a copy; " : "this cluster is a copy; ",
        kCopyIsNoService));
  }
  const std::string& path = request.source.path;
  if (restore.backup_is_empty() && std::filesystem::is_directory(path) &&
      request.source.at.empty() && info.cluster == ClientAccess(connection.client).map()->cluster) {
    throw Failed(absl::StrCat("the newest backup, ", stored.name,
                              ", has no actors, and this cluster has made it itself. To restore "
                              "a cluster that was lost, name the last file from before the loss"));
  }
}

int ReportRefused(const std::map<ActorId, std::string>& refused) {
  if (refused.empty()) return 0;
  std::cerr << "troupe: " << refused.size() << " actors were not restored:\n";
  for (size_t shown = 0; const auto& [actor, why] : refused) {
    std::cerr << "  " << (shown < kRefusedShown ? Printable(why) : "...") << std::endl;
    if (shown++ == kRefusedShown) break;
  }
  return 1;
}

// An archive has no blobs. Returns the exit code.
int ReportMissingBlobs(Connection& connection, const StoredBackup& backup,
                       const RestoreOptions& restored, const BlobSupport& support,
                       Progress& progress) {
  MissingBlobs missing;
  const auto error = kj::runCatchingExceptions(
      [&] { missing = support.FindMissing(connection, backup, restored, progress); });
  progress.End();
  KJ_IF_MAYBE (e, error) {
    PrintError("warning: an archive has no blobs, and it is not known which are missing: " +
               Words(*e));
    return kExitIncomplete;
  }
  if (missing.count == 0) return 0;
  PrintError(absl::StrCat("warning: an archive has no blobs, and this cluster lacks ",
                          missing.count, " that the restored actors name:"));
  for (const std::string& line : missing.first) std::cerr << "  " << Printable(line) << '\n';
  if (missing.count > missing.first.size()) std::cerr << "  ...\n";
  std::cerr << "if a backup has them, add them with `troupe restore BACKUP --only-blobs`"
            << std::endl;
  return kExitIncomplete;
}

int RestoreOnlyBlobs(const RestoreRequest& request, const ModuleCommands& modules) {
  Progress progress;
  const OpenedBackup stored = OpenBackup(request.source, modules.open_archive, progress);
  if (!stored.with_blobs)
    throw Failed("an archive has no blobs: --only-blobs needs what `troupe backup` has written");
  const BlobSum blobs = modules.blobs->Verify(*stored.with_blobs, progress);
  Connection connection(request.cluster);
  modules.blobs->Restore(connection, *stored.with_blobs, progress);
  progress.End();
  std::cout << "restored " << blobs.blobs << " blobs, " << Megabytes(blobs.bytes) << ", from "
            << stored.name << ", " << MadeAt(stored.backup.info) << std::endl;
  return WarnIfIncomplete(stored.backup.info);
}

int Restore(const RestoreRequest& request, const ModuleCommands& modules) {
  const BlobSupport& support = *modules.blobs;
  const auto& [cluster, source, given, only, may_mix, releases] = request;
  RestoreOptions options = given;
  Progress progress;
  if ((source.path == kPipePath || source.path.starts_with("rclone:")) &&
      !may_mix) {  // Before hours of download.
    Connection early(cluster);
    RefuseLiveData(early);
  }
  const OpenedBackup stored = OpenBackup(source, modules.open_archive, progress);
  Connection connection(cluster);
  if (!only.empty()) {
    const auto actor = ActorNamed(only, *ClientAccess(connection.client).map());
    if (!actor.ok()) return RefuseArguments(actor.status());
    options.only = *actor;
  }
  if (!may_mix) RefuseLiveData(connection);
  const StoredBackup backup = WithProgress(stored.backup, progress);
  progress.Begin("checking actors");
  ClusterRestore restore(connection.client, backup, options);
  RefuseWrongBackup(connection, request, stored, restore);
  WarnIfIncomplete(stored.backup.info);
  if (only.empty() && stored.with_blobs) support.Verify(*stored.with_blobs, progress);
  restore.Close().Wait(connection.wait_scope());
  if (only.empty()) {
    std::cout << "the shards are closed: calls wait until the restore is done" << std::endl;
    if (stored.with_blobs) support.Restore(connection, *stored.with_blobs, progress);
  }
  progress.Begin("restoring actors");
  const auto [actors, calls, refused, left_out, skipped_shards] =
      restore.Run().Wait(connection.wait_scope());
  progress.Begin("counting the work that waits");
  WaitingWork work;
  // The event loop must keep the connections alive while a large backup is read.
  ClientAccess(connection.client)
      .host()
      .Offload([&] { work = restore.CountWork(modules.work_readers); })
      .wait(connection.wait_scope());
  progress.End();
  if (skipped_shards > 0) {
    std::cout << "the interrupted run had filled " << skipped_shards
              << " of the shards, and may have refused actors that had another state; those "
                 "shards are open now, and not counted below"
              << std::endl;
  }
  std::cout << "restored " << actors - std::min<uint64_t>(actors, refused.size()) << " actors and "
            << calls << " calls under way from " << stored.name << std::endl;
  for (const auto& [id, name] : left_out)
    std::cout << "left out the actors of " << name << std::endl;
  const int of_blobs =
      stored.with_blobs ? 0 : ReportMissingBlobs(connection, backup, options, support, progress);
  if (!only.empty()) {
    if (!given.with_workflows) PrintLeftOutWorkflows(work);
    return refused.empty() ? of_blobs : ReportRefused(refused);
  }
  PrintWaitingWork(work, calls);
  if (releases) {
    PrintReleased(ClusterHold(connection.client).ReleaseAsService().Wait(connection.wait_scope()));
  } else {
    std::cout << kHowToRelease << std::endl;
  }
  return refused.empty() ? of_blobs : ReportRefused(refused);
}

Flags FlagsWithPath(const std::string& name, ClusterAccess& cluster, BackupSource& source) {
  Flags flags;
  AddClusterFlags(flags, cluster);
  flags.Words(
      absl::StrCat(name, ": expected one directory, got"),
      [&source](const std::string& word) { return std::exchange(source.path, word).empty(); });
  source.AddFlags(flags);
  return flags;
}

absl::Status CheckBackupRequest(const BackupRequest& request, bool verify) {
  const bool uploads = !request.pipe_to.empty();
  if (request.path.empty() != uploads) {
    return absl::InvalidArgumentError(uploads
                                          ? "backup: expected a directory or --pipe-to, got both"
                                          : "backup: expected a directory, - or --pipe-to");
  }
  if (verify && (uploads || request.keep > 0))
    return absl::InvalidArgumentError(
        "backup: --verify only reads, so leave out --keep and --pipe-to");
  if (request.keep > 0 && (uploads || request.path == kPipePath))
    return absl::InvalidArgumentError("backup: expected a directory for --keep, got a pipe");
  return absl::OkStatus();
}

int RunBackup(const std::vector<std::string>& arguments, const ModuleCommands& modules) {
  const BlobSupport& support = *modules.blobs;
  BackupRequest request;
  BackupSource source;
  bool verify = false;
  bool with_memory_only = false;
  int hold_ms = static_cast<int>(absl::ToInt64Milliseconds(request.options.hold_limit));
  int patience_seconds = static_cast<int>(absl::ToInt64Seconds(request.options.patience));
  Flags flags = FlagsWithPath("backup", request.cluster, source);
  flags.Switch("verify", verify, "Reads and checks a backup, and needs no cluster.");
  flags.Switch("full", request.full, "Stores everything, and not only what has changed.");
  flags.Switch("with-memory-only", with_memory_only,
               "Also stores the actors of the types that are marked memory_only.");
  flags.Switch(
      "temporary", request.temporary,
      "The backup will not be kept, as one for --check-backup. So it does not count as the "
      "cluster's last backup, and silences no alert.");
  flags.Number("keep", request.keep, {0, 1'000'000},
               "Once the new backup is checked, deletes all but so many of the newest, and the "
               "files that these need. 0 keeps all. An incomplete backup deletes nothing.");
  flags.Add({"pipe-to", "COMMAND", "", "a program and its arguments, separated by spaces",
             "Writes a full backup to the standard input of this program, such as `rclone rcat "
             "store:bucket/name`. The backup counts only if the program succeeds."},
            [&request](const std::string& value) {
              request.pipe_to = absl::StrSplit(value, ' ', absl::SkipEmpty());
              return !request.pipe_to.empty();
            });
  flags.Number("hold-ms", hold_ms, {1, static_cast<int>(absl::ToInt64Milliseconds(kHoldLimitMax))},
               "For how long the backup may delay calls.");
  flags.Number("patience", patience_seconds, {0, 7 * 86400},
               "For how many seconds the backup begins again while nodes restart or shards move.");
  absl::Status read = flags.Read(arguments);
  request.path = source.path;
  if (read.ok()) read = CheckBackupRequest(request, verify);
  if (read.ok() && !verify && !source.at.empty())
    read = absl::InvalidArgumentError("backup: --at is only for --verify");
  if (!read.ok()) return RefuseArguments(read);
  if (verify) {
    Progress progress;
    const OpenedBackup stored = OpenBackup(source, modules.open_archive, progress);
    Verify(stored, support, progress);
    return WarnIfIncomplete(stored.backup.info);
  }
  request.options.without_memory_only = !with_memory_only;
  request.options.hold_limit = absl::Milliseconds(hold_ms);
  request.options.patience = absl::Seconds(patience_seconds);
  const bool pipes = request.path.empty() || request.path == kPipePath;
  return pipes ? BackUpToPipe(request, support) : BackUpToDirectory(request, support);
}

int RunRestore(const std::vector<std::string>& arguments, const ModuleCommands& modules) {
  RestoreRequest request;
  request.source.changes_cluster = true;
  auto& [cluster, source, options, only, may_mix, releases] = request;
  bool give_up = false, only_blobs = false;
  Flags flags = FlagsWithPath("restore", cluster, source);
  flags.Switch("yes", may_mix, "Restores although the cluster has actors already.");
  flags.Switch("give-up", give_up, "Ends an interrupted restore without the missing actors.");
  flags.Text("actor", "TYPE/KEY", only,
             "Restores only the state of this actor, and holds nothing else.");
  flags.Switch("with-workflows", options.with_workflows,
               "With --actor: also restores its workflows, which go on from where they were.");
  flags.Switch("only-blobs", only_blobs,
               "Adds all blobs of a backup to the cluster, and no actor. An archive has none.");
  flags.Switch("release-as-service", releases,
               "For an emergency: releases the cluster at once, so overdue work runs and requests "
               "are sent before you could look at them.");
  flags.Add(
      {"without", "TYPE,...", "", "names of actor types", "Leaves out the actors of these types."},
      [&without = request.options.without](const std::string& value) {
        for (const auto type : absl::StrSplit(value, ',', absl::SkipEmpty()))
          without.emplace_back(type);
        return !without.empty();
      });
  absl::Status read = flags.Read(arguments);
  if (read.ok() && source.path.empty() != give_up) {
    read =
        absl::InvalidArgumentError(give_up ? "restore: expected a directory or --give-up, got both"
                                           : "restore: expected a directory");
  }
  if (read.ok() && !only.empty() && !options.without.empty())
    read = absl::InvalidArgumentError("restore: expected --actor or --without, got both");
  if (read.ok() && only.empty() && options.with_workflows)
    read = absl::InvalidArgumentError("restore: --with-workflows is only for --actor");
  if (read.ok() && releases && (give_up || !only.empty()))
    read = absl::InvalidArgumentError("restore: --release-as-service is only for a whole backup");
  if (read.ok() && only_blobs && (give_up || releases || !only.empty() || !options.without.empty()))
    read =
        absl::InvalidArgumentError("restore: --only-blobs takes all blobs, and does nothing else");
  if (!read.ok()) return RefuseArguments(read);
  if (only_blobs) return RestoreOnlyBlobs(request, modules);
  if (give_up) return GiveUpRestore(cluster);
  may_mix |= !only.empty();  // Whoever names one actor means a cluster that is in use.
  return Restore(request, modules);
}

}  // namespace

Exported ExportActors(Connection& connection, ExportOptions options, BackupSink& sink,
                      Progress& progress) {
  Exported out;
  options.before_cut = [&progress, first = std::move(options.before_cut)] {
    progress.Begin("copying actors");
    return first();
  };
  options.on_progress = [&](const ExportProgress& now) {
    out.actors = now.actors;
    progress.Set(absl::StrCat(now.shards_copied, " of ", now.shards, " shards, ", now.actors,
                              " actors, ", Megabytes(now.bytes)),
                 now.shards_copied, now.shards);
  };
  options.on_retry = [&progress](const std::string& why) {
    progress.Begin("waiting for a calm cluster, to begin again", Printable(why));
  };
  ClusterExport exporting(connection.client, sink, std::move(options));
  out.info = exporting.Run().Wait(connection.wait_scope());
  out.left_out = exporting.left_out();
  progress.End();
  return out;
}

std::vector<std::shared_ptr<const TypeSchema>> FetchSchemas(Connection& connection) {
  Client& client = connection.client;
  const SharedMap map = ClientAccess(client).map();
  JsonCalls calls(
      ClientAccess(client).Origin(), [&client] { return ClientAccess(client).map(); }, nullptr);
  std::vector<std::shared_ptr<const TypeSchema>> schemas;
  kj::Vector<kj::Promise<void>> asked;
  for (const HostedType& type : map->types) {
    const auto hosts = [&type](const NodeEntry& node) {
      return std::ranges::binary_search(node.types, type.id);
    };
    if (std::ranges::none_of(map->nodes, hosts)) continue;
    asked.add(calls.SchemaOf(type.id).then(
        [&schemas](auto&& schema) { schemas.push_back(schema); },
        [&type](kj::Exception&& error) {
          PrintError(absl::StrCat("warning: no node has sent the schema of ", type.name,
                                  ", so it has no table in SQL: ", Words(error)));
        }));
  }
  kj::joinPromises(asked.releaseAsArray()).wait(connection.wait_scope());
  std::ranges::sort(schemas, {}, [](const auto& one) { return std::pair(one->name(), one->id()); });
  return schemas;
}

int RunBackupCommand(const std::string& name, const std::vector<std::string>& arguments,
                     const ModuleCommands& modules) {
  return name == "backup" ? RunBackup(arguments, modules) : RunRestore(arguments, modules);
}

}  // namespace troupe
