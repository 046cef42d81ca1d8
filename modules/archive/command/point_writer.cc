#include "point_writer.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/ops/backup/backup_stream.h"

namespace troupe {
namespace {

constexpr size_t kWrittenAtOnce = 1 << 20;

void FlushDirectory(const std::filesystem::path& directory) {
  if (::fsync(BlockFile::OpenToRead(directory).get()) != 0) ThrowUnwritable(directory);
}

// A file of the archive while it is written. Only its owner may read it.
class UnfinishedFile {
 public:
  explicit UnfinishedFile(const ArchiveStore& store)
      : store_(store),
        path_(absl::StrCat(store.local(), "/", std::string(kUnfinishedPrefix), "XXXXXX")),
        fd_(::mkostemp(path_.data(), O_CLOEXEC)) {
    if (fd_.get() < 0) ThrowUnwritable(store.local());
    // Who may read the directory may read the archive.
    struct stat directory {};
    if (::stat(store.local().c_str(), &directory) == 0) mode_ = directory.st_mode & 07777;
    ::fchmod(fd_.get(), mode_ & 0644);
  }
  ~UnfinishedFile() noexcept {
    if (!path_.empty()) ::unlink(path_.c_str());
  }

  void Add(const ActorUpdate& entry, std::vector<FileBlock>& blocks) {
    if (unwritten_.size() - block_ + entry.encoded_bytes() > kChunkBytes) EndBlock(blocks);
    unwritten_.reserve(2 * kWrittenAtOnce);
    entry.AppendTo(unwritten_);
  }
  void AddAll(MergedShard& shard, std::vector<FileBlock>& blocks) {
    for (; shard.get() != nullptr; shard.Next()) Add(*shard.get(), blocks);
    EndBlock(blocks);
  }
  void EndBlock(std::vector<FileBlock>& blocks) {
    if (block_ == unwritten_.size()) return;
    blocks.push_back(FileBlock::Of(written_ + block_, std::string_view(unwritten_).substr(block_)));
    if (unwritten_.size() >= kWrittenAtOnce) Flush();
    block_ = unwritten_.size();
  }
  void Finish(const std::string& last_bytes, const std::string& path) {
    unwritten_ += last_bytes;
    Flush();
    if (::fsync(fd_.get()) != 0) ThrowUnwritable(store_.local());
    const std::filesystem::path file = absl::StrCat(store_.local(), "/", path);
    // Another thread deletes folders that are empty.
    while (::rename(path_.c_str(), file.c_str()) != 0) {
      if (errno != ENOENT || ::access(path_.c_str(), F_OK) != 0 ||
          (::mkdir(file.parent_path().c_str(), mode_) != 0 && errno != EEXIST))
        ThrowUnwritable(file);
      ::chmod(file.parent_path().c_str(), mode_);
      FlushDirectory(store_.local());
    }
    path_.clear();
    FlushDirectory(file.parent_path());
  }
  std::shared_ptr<const PointFile> Finish(const PointManifest& manifest, const ArchiveName& name) {
    Finish(manifest.Encode(), name.Path());
    return store_.OpenLocal(name);
  }

 private:
  void Flush() {
    if (!WriteAndBeginFlush(fd_.get(), unwritten_)) ThrowUnwritable(store_.local());
    written_ += unwritten_.size();
    unwritten_.clear();
  }

  const ArchiveStore& store_;
  std::string path_;
  const kj::AutoCloseFd fd_;
  mode_t mode_ = 0700;
  std::string unwritten_;
  size_t block_ = 0;  // Where the open block begins in unwritten_.
  uint64_t written_ = 0;
};

std::string CatalogOf(const NewPoint& point) {
  Manifest catalog;
  catalog.info.made_at = absl::UnixEpoch();
  catalog.info.types = point.cut.types;
  catalog.info.restoration = point.cut.restoration;
  catalog.info.schemas = point.schemas;
  return catalog.Encode();
}

}  // namespace

PendingChanges::PendingChanges(const std::string& directory)
    : name_("a temporary file in " + directory), fd_(NamelessFileIn(directory)) {}

void PendingChanges::TakeScanned(ShardId shard, const Updates& page) {
  auto& scan = shards_.at(shard).scan;
  KJ_REQUIRE(scan.has_value(), "no scan is open");
  if (scan) Append(page, *scan);
}

void PendingChanges::TakeChanges(ShardId shard, const Updates& page) {
  Append(page, shards_.at(shard).runs.back());
}

void PendingChanges::Append(const Updates& page, std::vector<FileBlock>& blocks) {
  if (page.empty()) return;
  blocks.push_back(FileBlock::Of(size_, page.bytes()));
  size_ += page.bytes().size();
  unwritten_ += page.bytes();
  if (unwritten_.size() >= kWrittenAtOnce) Flush();
}

void PendingChanges::Flush() {
  if (!WriteBackupBytes(fd_.get(), unwritten_)) ThrowUnwritable(name_);
  unwritten_.clear();
}

bool PendingChanges::IsScanned(ShardId shard) const {
  const auto found = shards_.find(shard);
  return found != shards_.end() && found->second.scan.has_value();
}

std::vector<ShardLayer> PendingChanges::LayersOf(ShardId shard) {
  if (file_ == nullptr) {
    Flush();
    file_ = std::make_shared<BlockFile>(name_, kj::mv(fd_));
  }
  const Shard& pending = shards_[shard];
  std::vector<ShardLayer> layers;
  layers.reserve(pending.runs.size() + 1);
  for (auto run = pending.runs.rbegin(); run != pending.runs.rend(); ++run)
    layers.push_back({file_, *run});
  if (pending.scan) layers.push_back({file_, *pending.scan});
  return layers;
}

std::shared_ptr<const PointFile> WritePoint(const ArchiveStore& store, ArchiverStart writer,
                                            const ArchivePoint* last, const NewPoint& point,
                                            PendingChanges& changes) {
  const CutHead& cut = point.cut;
  const auto stays = [&cut](const auto& shard) { return cut.shards.contains(shard.first); };
  const bool is_base = last == nullptr || !std::ranges::all_of(last->shards(), stays);
  PointManifest manifest{point.id,       is_base ? Id128() : last->manifest().id,
                         cut.at,         cut.cluster,
                         cut.generation, cut.format_level,
                         cut.loss,       CatalogOf(point)};
  manifest.homes = point.homes;
  if (!is_base && manifest.catalog == last->catalog()) manifest.catalog.clear();
  UnfinishedFile file(store);
  for (const auto& [shard, position] : cut.shards) {
    const bool is_scanned = changes.IsScanned(shard);
    const bool is_known = last != nullptr && last->shards().contains(shard);
    KJ_REQUIRE(is_scanned || is_known, "the archiver has nothing of a shard", shard);
    if (!is_base && !is_scanned && last->shards().at(shard) == position) continue;
    auto& blocks = (manifest.shards[shard] = {position}).blocks;
    std::vector<ShardLayer> layers = changes.LayersOf(shard);
    if (is_base && !is_scanned) {
      for (ShardLayer& older : LayersOf(last->files(), shard)) layers.push_back(std::move(older));
    }
    using enum MergedShard::Result;
    MergedShard present(layers, is_base || is_scanned ? kImages : kChanges);
    if (is_base || !is_scanned) {
      file.AddAll(present, blocks);
      continue;
    }
    ShardDifference difference(LayersOf(last->files(), shard));
    const auto add = [&](const ActorUpdate& change) { file.Add(change, blocks); };
    for (; present.get() != nullptr; present.Next()) difference.Next(present.get(), add);
    difference.Next(nullptr, add);
    file.EndBlock(blocks);
  }
  return file.Finish(manifest, {is_base ? absl::InfinitePast() : last->manifest().at, cut.at,
                                writer, !cut.loss.empty()});
}

std::shared_ptr<const PointFile> MergeFiles(const ArchiveStore& store, ArchiverStart writer,
                                            const PointFiles& files) {
  const ArchiveName name{files.front()->name().from, files.back()->name().to, writer};
  PointManifest manifest = files.back()->manifest();
  manifest.parent = files.front()->manifest().parent;
  for (const auto& file : files) {
    if (!file->manifest().catalog.empty()) manifest.catalog = file->manifest().catalog;
    for (const auto& [shard, listed] : file->manifest().shards)
      manifest.shards[shard] = {listed.position};
  }
  UnfinishedFile file(store);
  for (auto& [shard, listed] : manifest.shards) {
    using enum MergedShard::Result;
    MergedShard merged(LayersOf(files, shard), name.is_base() ? kImages : kChanges);
    file.AddAll(merged, listed.blocks);
  }
  return file.Finish(manifest, name);
}

void WriteMarker(const ArchiveStore& store, const std::string& path) {
  UnfinishedFile(store).Finish("", path);
}

}  // namespace troupe
