#include "point_file.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/archive/archive.capnp.h"
#include "troupe/ops/backup/backup_file.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"

namespace troupe {

std::string PointManifest::Encode() const {
  MessageOut<wire::PointManifest> out;
  WriteId(id, out->initId());
  WriteId(parent, out->initParent());
  WriteId(cluster, out->initCluster());
  out->setAtMs(absl::ToUnixMillis(at));
  out->setGeneration(generation);
  if (!loss.empty()) out->setLoss(loss.c_str());
  out->setCatalog(DataOf(catalog));
  auto list = out->initShards(static_cast<unsigned>(shards.size()));
  for (unsigned next = 0; const auto& [number, shard] : shards) {
    auto one = list[next++];
    one.setShard(number);
    one.setHasLosses(shard.position.has_losses);
    one.setLineage(shard.position.lineage);
    one.setEpoch(shard.position.batch.epoch);
    one.setSeq(shard.position.batch.seq);
    auto blocks = one.initBlocks(static_cast<unsigned>(shard.blocks.size()));
    for (unsigned i = 0; i < blocks.size(); ++i) {
      blocks[i].setOffset(shard.blocks[i].offset);
      blocks[i].setBytes(shard.blocks[i].bytes);
      blocks[i].setCrc32c(shard.blocks[i].crc32c);
    }
  }
  auto types = out->initHomes(static_cast<unsigned>(homes.size()));
  for (unsigned next = 0; const auto& [type, home] : homes) {
    auto one = types[next++];
    one.setType(type);
    one.setFirstShard(home.first);
    one.setShards(home.shards);
  }
  return BlockFile::WithFooter(out.ToBytes(), BlockFile::Kind::kArchive, format_level);
}

PointFile::PointFile(const ArchiveName& name, std::string shown, kj::AutoCloseFd fd)
    : BlockFile(std::move(shown), kj::mv(fd)), name_(name) {
  const auto words = CopyWords(ReadManifest(Kind::kArchive, manifest_.format_level));
  capnp::FlatArrayMessageReader reader(words, {.traversalLimitInWords = 4 * words.size()});
  const auto in = reader.getRoot<wire::PointManifest>();
  manifest_.id = ReadId(in.getId());
  manifest_.parent = ReadId(in.getParent());
  manifest_.at = absl::FromUnixMillis(in.getAtMs());
  manifest_.cluster = ReadId(in.getCluster());
  manifest_.generation = in.getGeneration();
  manifest_.loss = in.getLoss().cStr();
  manifest_.catalog = TextOf(in.getCatalog());
  for (const auto one : in.getShards()) {
    PointManifest::Shard& shard = manifest_.shards[one.getShard()];
    shard.position = {one.getLineage(), {one.getEpoch(), one.getSeq()}, one.getHasLosses()};
    shard.blocks.reserve(one.getBlocks().size());
    for (const auto block : one.getBlocks())
      shard.blocks.push_back({block.getOffset(), block.getBytes(), block.getCrc32c()});
  }
  for (const auto one : in.getHomes()) {
    if (one.getShards() == 0) ThrowDamaged();
    manifest_.homes[one.getType()] = {one.getFirstShard(), one.getShards()};
  }
  if (manifest_.at != name.to || manifest_.parent.IsZero() != name.is_base())
    Throw(Failed(path() + " is not the file that its name says: put the right one back"));
}

std::vector<ShardLayer> LayersOf(std::span<const std::shared_ptr<const PointFile>> files,
                                 ShardId shard) {
  std::vector<ShardLayer> layers;
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    const auto& shards = (*file)->manifest().shards;
    if (const auto listed = shards.find(shard); listed != shards.end())
      layers.push_back({*file, listed->second.blocks});
  }
  return layers;
}

ArchivePoint::ArchivePoint(const PointFiles& files) {
  KJ_REQUIRE(!files.empty(), "a point has a base");
  for (const auto& file : files) Add(file);
}

ArchivePoint ArchivePoint::Then(std::shared_ptr<const PointFile> next) const {
  ArchivePoint later = *this;
  later.Add(std::move(next));
  return later;
}

void ArchivePoint::Add(std::shared_ptr<const PointFile> next) {
  const PointManifest& its = next->manifest();
  if (its.parent != (files_.empty() ? Id128() : manifest().id)) {
    Throw(Failed(absl::StrCat(next->path(), " does not build on ",
                              files_.empty() ? "nothing" : files_.back()->path(),
                              ": one of them is from another archive")));
  }
  for (const auto& [shard, listed] : its.shards) shards_[shard] = listed.position;
  if (catalog_ == nullptr || !its.catalog.empty()) catalog_ = &its.catalog;
  files_.push_back(std::move(next));
}

bool ArchivePoint::is_damaged() const {
  return std::ranges::any_of(files_, [](const auto& file) { return file->is_damaged(); });
}

BackupInfo ArchivePoint::Info() const {
  BackupInfo info = Manifest::Decode(catalog()).info;
  info.id = manifest().id;
  info.cluster = manifest().cluster;
  info.made_at = manifest().at;
  info.format_level = manifest().format_level;
  size_t damaged = 0;
  for (const auto& [shard, position] : shards_) {
    info.lineages[shard] = position.lineage;
    damaged += position.has_losses;
  }
  if (damaged > 0)
    info.lacks = absl::StrCat("it lacks the records of ", damaged, " shards that were damaged");
  return info;
}

StoredBackup ArchivePoint::AsBackup() const {
  return {Info(), [files = files_](ShardId shard) -> StoredBackup::Pages {
            return [merged = std::make_shared<MergedShard>(LayersOf(files, shard))] {
              return merged->TakePage();
            };
          }};
}

}  // namespace troupe
