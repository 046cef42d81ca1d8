#include "backup_command.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "connection.h"
#include "kj/io.h"
#include "operator_command.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/membership/cluster.codec.h"
#include "troupe/ops/backup/cluster_export.h"
#include "troupe/ops/backup/shard_export.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/os/crc32c.h"
#include "troupe/runtime/task.h"

namespace troupe {
namespace {

constexpr uint32_t kFormat = 9;
constexpr size_t kRefusedShown = 10;

struct ShardFile {
  uint64_t bytes = 0;
  uint32_t crc32c = 0;
  uint64_t actors = 0;
};

std::string PathOf(const std::string& directory, ShardId shard) {
  return absl::StrFormat("%s/shard-%05d", directory, shard);
}

std::span<const std::byte> BytesOf(kj::ArrayPtr<const capnp::word> words) {
  const auto bytes = words.asBytes();
  return {reinterpret_cast<const std::byte*>(bytes.begin()), bytes.size()};
}

// Returns the whole file, or nullopt if it cannot be read.
std::optional<kj::Array<capnp::word>> ReadWords(const std::string& path) {
  std::error_code error;
  const auto size = std::filesystem::file_size(path, error);
  std::ifstream file(path, std::ios::binary);
  if (error || !file || size % sizeof(capnp::word) != 0) return std::nullopt;
  auto words = kj::heapArray<capnp::word>(size / sizeof(capnp::word));
  file.read(reinterpret_cast<char*>(words.begin()),
            static_cast<std::streamsize>(words.size() * sizeof(capnp::word)));
  if (!file) return std::nullopt;
  return words;
}

// Returns the word that follows the message in the file `manifest`.
std::string ChecksumOf(kj::ArrayPtr<const capnp::word> manifest) {
  return absl::StrFormat("%08x", Crc32c(BytesOf(manifest)));
}

// ---- Backup

// Returns when all that was written to the directory would survive a loss of power.
void FlushToDisk(const std::string& directory) {
  const kj::AutoCloseFd fd(open(directory.c_str(), O_RDONLY | O_CLOEXEC));
  if (fd.get() >= 0 && syncfs(fd.get()) == 0) return;
  throw Failed(absl::StrCat("cannot write ", directory, ": ", std::strerror(errno)));
}

class Backup final : private ClusterExport::Receiver {
 public:
  Backup(Client& client, std::string directory)
      : map_(client.map()), directory_(std::move(directory)), export_(client, *this) {}

  Task<void> Run() { return export_.Run(); }

  void WriteManifest() const {
    capnp::MallocMessageBuilder message;
    auto out = message.initRoot<wire::BackupManifest>();
    out.setFormat(kFormat);
    out.setCluster(map_->cluster.ToString().c_str());
    out.setMadeAt(absl::ToUnixSeconds(absl::Now()));
    auto shards = out.initShards(static_cast<unsigned>(files_.size()));
    unsigned next = 0;
    for (const auto& [shard, file] : files_) {
      shards[next].setShard(shard);
      shards[next].setBytes(file.bytes);
      shards[next].setCrc32c(file.crc32c);
      shards[next++].setActors(file.actors);
    }
    auto types = out.initTypes(static_cast<unsigned>(types_.size()));
    next = 0;
    for (const uint64_t type : types_) {
      const auto known = std::ranges::find(export_.types(), type, &HostedType::id);
      // A map with too many types forgets those that no node hosts.
      const HostedType forgotten{type, absl::StrFormat("@0x%016x", type)};
      Write(known == export_.types().end() ? forgotten : *known, types[next++]);
    }
    const auto words = capnp::messageToFlatArray(message);
    std::ofstream file(directory_ + "/manifest", std::ios::binary);
    const auto bytes = words.asBytes();
    file.write(reinterpret_cast<const char*>(bytes.begin()),
               static_cast<std::streamsize>(bytes.size()));
    file << ChecksumOf(words);
    file.close();
    if (!file) throw Failed(absl::StrCat("cannot write ", directory_, "/manifest"));
  }

  std::string Sum() const {
    uint64_t actors = 0, bytes = 0;
    for (const auto& [shard, file] : files_) {
      actors += file.actors;
      bytes += file.bytes;
    }
    return absl::StrFormat("%d actors of %d shards, %.1f MB", actors, files_.size(),
                           static_cast<double>(bytes) / 1e6);
  }

 private:
  // Implements ClusterExport::Receiver.
  void Begin(ShardId shard) override {
    files_[shard] = {};
    std::ofstream(PathOf(directory_, shard), std::ios::binary | std::ios::trunc);
  }
  void Take(ShardId shard, const Payload& page) override {
    const std::string path = PathOf(directory_, shard);
    const auto bytes = BytesOf(page.words());
    std::ofstream file(path, std::ios::binary | std::ios::app);
    file.write(reinterpret_cast<const char*>(bytes.data()),
               static_cast<std::streamsize>(bytes.size()));
    file.close();
    if (!file) throw Failed(absl::StrCat("cannot write ", path));
    capnp::FlatArrayMessageReader reader(page.words(), {.traversalLimitInWords = 1 << 28});
    const auto actors = DecodeExport(reader.getRoot<wire::ExportAnswer>(), kBackupNow);
    if (!actors.ok())
      throw Failed(absl::StrCat(path, ": ", std::string(actors.status().message())));
    ShardFile& written = files_[shard];
    written.bytes += bytes.size();
    written.crc32c = Crc32c(bytes, written.crc32c);
    for (const SharedExport& one : *actors) {
      if (one->actor.type == kRowType) continue;
      ++written.actors;
      types_.insert(one->actor.type);
    }
  }

  const SharedMap map_;
  const std::string directory_;
  ClusterExport export_;
  std::map<ShardId, ShardFile> files_;
  std::set<uint64_t> types_;
};

int BackUp(const ClusterAccess& cluster, const std::string& directory) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error || !std::filesystem::is_empty(directory, error) || error) {
    throw Failed(absl::StrCat(directory, " must be an empty directory, or one that can be made"));
  }
  // A backup has the state of all actors, so nobody else may read it.
  std::filesystem::permissions(directory, std::filesystem::perms::owner_all, error);
  Connection connection(cluster);
  Backup backup(connection.client, directory);
  backup.Run().Wait(connection.wait_scope());
  backup.WriteManifest();
  FlushToDisk(directory);
  std::cout << directory << ": " << backup.Sum() << std::endl;
  return 0;
}

// ---- Restore

// Reads the files of a backup.
class BackupFiles {
 public:
  explicit BackupFiles(std::string directory) : directory_(std::move(directory)) { ReadManifest(); }

  ClusterRestore::Backup backup(std::vector<std::string> without) const {
    return {name_, files_.size(),
            [this](size_t part) { return Read(files_[part].first, files_[part].second); }, types_,
            std::move(without)};
  }

 private:
  void ReadManifest() {
    const auto words = ReadWords(directory_ + "/manifest");
    if (!words) {
      throw Failed(absl::StrCat(directory_, " has no complete backup: there is no file manifest"));
    }
    capnp::FlatArrayMessageReader reader(*words, {.traversalLimitInWords = 1 << 28});
    const auto in = reader.getRoot<wire::BackupManifest>();
    if (in.getFormat() != kFormat) {
      throw Failed(absl::StrCat(directory_, " is a backup of format ", in.getFormat(),
                                ", but this program reads only format ", kFormat,
                                ": restore it with the version of troupe that made it"));
    }
    const auto checksum = kj::arrayPtr(reader.getEnd(), words->end()).asChars();
    if (std::string(checksum.begin(), checksum.end()) !=
        ChecksumOf({words->begin(), reader.getEnd()})) {
      throw Failed(absl::StrCat(directory_, "/manifest is damaged: restore from another copy"));
    }
    name_ =
        absl::StrCat("made of cluster ", in.getCluster().cStr(), " at ",
                     absl::FormatTime(absl::FromUnixSeconds(in.getMadeAt()), absl::UTCTimeZone()));
    for (auto type : in.getTypes()) ReadInto(type, types_.emplace_back());
    for (auto file : in.getShards()) {
      files_.push_back({file.getShard(), {file.getBytes(), file.getCrc32c(), file.getActors()}});
    }
  }

  std::vector<SharedExport> Read(ShardId shard, const ShardFile& file) const {
    const std::string path = PathOf(directory_, shard);
    const auto words = ReadWords(path);
    if (!words || words->asBytes().size() != file.bytes || Crc32c(BytesOf(*words)) != file.crc32c) {
      throw Failed(absl::StrCat(path, " is missing or damaged: it is not the file of this backup"));
    }
    std::vector<SharedExport> out;
    kj::ArrayPtr<const capnp::word> rest = *words;
    while (rest.size() > 0) {
      capnp::FlatArrayMessageReader reader(rest, {.traversalLimitInWords = 1 << 28});
      auto actors = DecodeExport(reader.getRoot<wire::ExportAnswer>(), kBackupNow);
      if (!actors.ok())
        throw Failed(absl::StrCat(path, ": ", std::string(actors.status().message())));
      out.insert(out.end(), actors->begin(), actors->end());
      rest = {reader.getEnd(), rest.end()};
    }
    return out;
  }

  const std::string directory_;
  std::string name_;
  std::vector<HostedType> types_;
  std::vector<std::pair<ShardId, ShardFile>> files_;
};

int GiveUpRestore(const ClusterAccess& cluster) {
  Connection connection(cluster);
  ClusterRestore(connection.client).GiveUp().Wait(connection.wait_scope());
  std::cout << "all shards are open" << std::endl;
  return 0;
}

int Restore(const ClusterAccess& cluster, const std::string& directory,
            const std::vector<std::string>& without) {
  Connection connection(cluster);
  const BackupFiles files(directory);
  ClusterRestore restore(connection.client);
  const auto [restored, refused, left_out] =
      restore.Run(files.backup(without)).Wait(connection.wait_scope());
  std::cout << "restored " << restored << " actors" << std::endl;
  for (const auto& [id, name] : left_out)
    std::cout << "left out the actors of " << name << std::endl;
  if (refused.empty()) return 0;
  std::cerr << "troupe: " << refused.size() << " actors were not restored:\n";
  for (size_t i = 0; i < std::min(refused.size(), kRefusedShown); ++i) {
    std::cerr << "  " << refused[i] << "\n";
  }
  std::cerr << (refused.size() > kRefusedShown ? "  ...\n" : "") << std::flush;
  return 1;
}

}  // namespace

int RunBackupCommand(const std::string& name, const std::vector<std::string>& arguments) {
  ClusterAccess cluster;
  std::string directory;
  Flags flags;
  AddClusterFlags(flags, cluster);
  bool give_up = false;
  std::vector<std::string> without;
  if (name == "restore") {
    flags.Switch("give-up", give_up, "Ends an interrupted restore without the missing actors.");
    flags.Add({"without", "TYPE,...", "", "names of actor types",
               "Leaves out the actors of these types."},
              [&without](const std::string& value) {
                for (const auto type : absl::StrSplit(value, ',', absl::SkipEmpty()))
                  without.emplace_back(type);
                return !without.empty();
              });
  }
  flags.Words(absl::StrCat(name, ": expected one directory, got"),
              [&](const std::string& word) { return std::exchange(directory, word).empty(); });
  absl::Status read = flags.Read(arguments);
  if (read.ok() && directory.empty() != give_up) {
    read =
        absl::InvalidArgumentError(give_up ? "restore: expected a directory or --give-up, got both"
                                           : absl::StrCat(name, ": expected a directory"));
  }
  if (!read.ok()) return RefuseArguments(read);
  if (give_up) return GiveUpRestore(cluster);
  return name == "backup" ? BackUp(cluster, directory) : Restore(cluster, directory, without);
}

}  // namespace troupe
