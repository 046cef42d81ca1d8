#include "backup_command.h"

#include <filesystem>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "backup_blobs.h"
#include "connection.h"
#include "operator_command.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/ops/backup/backup_directory.h"
#include "troupe/ops/backup/cluster_export.h"
#include "troupe/ops/backup/cluster_restore.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr size_t kRefusedShown = 10;

std::string Megabytes(uint64_t bytes) {
  return absl::StrFormat("%.1f MB", static_cast<double>(bytes) / 1e6);
}

// Reads the whole backup, and says what it has.
int Verify(const std::string& path) {
  const BackupOnDisk stored = BackupOnDisk::Open(path);
  const BackupContents contents = BackupContents::Of(stored.backup);
  const auto calls = std::ranges::count_if(contents.letters, &OpenLetter::is_call);
  const BlobSum blobs = VerifyBlobs(stored.directory, stored.blobs);
  std::cout << stored.file << " is whole: " << contents.actors << " actors, " << calls
            << " calls under way, " << blobs.blobs << " blobs, "
            << Megabytes(contents.bytes + blobs.bytes) << ", made at "
            << absl::FormatTime("%F %T UTC", stored.backup.info.made_at, absl::UTCTimeZone())
            << std::endl;
  return 0;
}

int BackUp(const ClusterAccess& cluster, const std::string& directory, BackupWriter::Kind kind,
           absl::Duration hold_limit) {
  Connection connection(cluster);
  BackupWriter writer(directory, connection.client.map()->cluster, kind);
  BlobCopier blobs(connection, directory);
  ClusterExport exporting(connection.client, writer, hold_limit);
  BackupInfo info = exporting.Run().Wait(connection.wait_scope());
  const std::string file = writer.Finish(std::move(info), blobs.Copy());
  std::cout << "wrote " << Megabytes(std::filesystem::file_size(file)) << " of actors" << std::endl;
  return Verify(file);
}

int GiveUpRestore(const ClusterAccess& cluster) {
  Connection connection(cluster);
  ClusterRestore::GiveUp(connection.client).wait(connection.wait_scope());
  std::cout << "all shards are open; calls and transactions that were under way in the backup may "
               "be lost, doubled or half done"
            << std::endl;
  return 0;
}

int Restore(const ClusterAccess& cluster, const std::string& path, RestoreOptions options,
            const std::string& only) {
  const BackupOnDisk stored = BackupOnDisk::Open(path);
  Connection connection(cluster);
  if (!only.empty()) {
    const auto actor = ActorNamed(only, *connection.client.map());
    if (!actor.ok()) return RefuseArguments(actor.status());
    options.only = *actor;
  }
  ClusterRestore restore(connection.client, stored.backup, std::move(options));
  if (only.empty()) VerifyBlobs(stored.directory, stored.blobs);
  restore.Close().Wait(connection.wait_scope());
  if (only.empty()) {
    std::cout << "the shards are closed: calls wait until the restore is done" << std::endl;
    RestoreBlobs(connection, stored.directory, stored.blobs);
  }
  const auto [actors, calls, refused, left_out, skipped_shards] =
      restore.Run().Wait(connection.wait_scope());
  if (skipped_shards > 0) {
    std::cout << "the interrupted run had filled " << skipped_shards
              << " of the shards, and may have refused actors that had another state; those "
                 "shards are open now, and not counted below"
              << std::endl;
  }
  std::cout << "restored " << actors - std::min<uint64_t>(actors, refused.size()) << " actors and "
            << calls << " calls under way from " << stored.file << std::endl;
  for (const auto& [id, name] : left_out)
    std::cout << "left out the actors of " << name << std::endl;
  if (refused.empty()) return 0;
  std::cerr << "troupe: " << refused.size() << " actors were not restored:\n";
  for (size_t shown = 0; const auto& [actor, why] : refused) {
    std::cerr << "  " << (shown < kRefusedShown ? Printable(why) : "...") << std::endl;
    if (shown++ == kRefusedShown) break;
  }
  return 1;
}

Flags FlagsWithPath(const std::string& name, ClusterAccess& cluster, std::string& path) {
  Flags flags;
  AddClusterFlags(flags, cluster);
  flags.Words(absl::StrCat(name, ": expected one directory, got"),
              [&path](const std::string& word) { return std::exchange(path, word).empty(); });
  return flags;
}

int RunBackup(const std::vector<std::string>& arguments) {
  ClusterAccess cluster;
  std::string path;
  bool verify = false, full = false;
  int hold_ms = static_cast<int>(absl::ToInt64Milliseconds(kHoldLimitDefault));
  Flags flags = FlagsWithPath("backup", cluster, path);
  flags.Switch("verify", verify, "Reads and checks a backup, and needs no cluster.");
  flags.Switch("full", full, "Stores everything, and not only what has changed.");
  flags.Number("hold-ms", hold_ms, {1, static_cast<int>(absl::ToInt64Milliseconds(kHoldLimitMax))},
               "For how long the backup may delay calls.");
  absl::Status read = flags.Read(arguments);
  if (read.ok() && path.empty()) read = absl::InvalidArgumentError("backup: expected a directory");
  if (!read.ok()) return RefuseArguments(read);
  if (verify) return Verify(path);
  return BackUp(cluster, path, full ? BackupWriter::Kind::kFull : BackupWriter::Kind::kChanges,
                absl::Milliseconds(hold_ms));
}

int RunRestore(const std::vector<std::string>& arguments) {
  ClusterAccess cluster;
  std::string path, only;
  bool give_up = false;
  RestoreOptions options;
  Flags flags = FlagsWithPath("restore", cluster, path);
  flags.Switch("give-up", give_up, "Ends an interrupted restore without the missing actors.");
  flags.Text("actor", "TYPE/KEY", only, "Restores only the state of this actor.");
  flags.Add(
      {"without", "TYPE,...", "", "names of actor types", "Leaves out the actors of these types."},
      [&options](const std::string& value) {
        for (const auto type : absl::StrSplit(value, ',', absl::SkipEmpty()))
          options.without.emplace_back(type);
        return !options.without.empty();
      });
  absl::Status read = flags.Read(arguments);
  if (read.ok() && path.empty() != give_up) {
    read =
        absl::InvalidArgumentError(give_up ? "restore: expected a directory or --give-up, got both"
                                           : "restore: expected a directory");
  }
  if (read.ok() && !only.empty() && !options.without.empty())
    read = absl::InvalidArgumentError("restore: expected --actor or --without, got both");
  if (!read.ok()) return RefuseArguments(read);
  return give_up ? GiveUpRestore(cluster) : Restore(cluster, path, std::move(options), only);
}

}  // namespace

int RunBackupCommand(const std::string& name, const std::vector<std::string>& arguments) {
  return name == "backup" ? RunBackup(arguments) : RunRestore(arguments);
}

}  // namespace troupe
