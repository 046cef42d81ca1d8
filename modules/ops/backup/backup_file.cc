#include "troupe/ops/backup/backup_file.h"

#include "troupe/membership/cluster.codec.h"
#include "troupe/ops/export.codec.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/wire_id.h"

namespace troupe {

Manifest Manifest::Decode(std::string_view bytes) {
  const auto words = CopyWords(bytes);
  capnp::FlatArrayMessageReader reader(words, {.traversalLimitInWords = 4 * words.size()});
  const auto in = reader.getRoot<wire::BackupManifest>();
  Manifest out{{ReadId(in.getId()), ReadId(in.getCluster()), absl::FromUnixSeconds(in.getMadeAt())},
               ReadId(in.getBase()),
               {},
               {TextOf(in.getBlobs())}};
  const auto restoration = Restoration::Decode(TextOf(in.getRestoration()));
  KJ_REQUIRE(restoration.has_value(), "the manifest of the backup is malformed");
  out.info.restoration = *restoration;
  out.info.lacks = in.getLacks().cStr();
  for (const auto schema : in.getSchemas()) out.info.schemas.push_back(TextOf(schema));
  for (const uint64_t offset : in.getBlobOffsets()) out.blobs.offsets.push_back(offset);
  for (const auto type : in.getTypes())
    out.info.types.push_back(codec::ReadOrThrow<HostedType>(type));
  for (const auto one : in.getShards()) {
    out.info.lineages[one.getShard()] = one.getLineage();
    out.shards[one.getShard()] = codec::ReadOrThrow<Manifest::Shard>(one);
  }
  return out;
}

std::string Manifest::Encode() const {
  MessageOut<wire::BackupManifest> out;
  WriteId(info.id, out->initId());
  WriteId(base, out->initBase());
  WriteId(info.cluster, out->initCluster());
  out->setMadeAt(absl::ToUnixSeconds(info.made_at));
  out->setBlobs(DataOf(blobs.list));
  if (!info.lacks.empty()) out->setLacks(info.lacks.c_str());
  if (info.restoration != Restoration()) out->setRestoration(DataOf(info.restoration.Encode()));
  out->setBlobOffsets(kj::arrayPtr(blobs.offsets.data(), blobs.offsets.size()));
  auto schemas = out->initSchemas(static_cast<unsigned>(info.schemas.size()));
  for (unsigned i = 0; i < schemas.size(); ++i) schemas.set(i, DataOf(info.schemas[i]));
  auto types = out->initTypes(static_cast<unsigned>(info.types.size()));
  for (unsigned i = 0; i < types.size(); ++i) Write(info.types[i], types[i]);
  auto list = out->initShards(static_cast<unsigned>(shards.size()));
  for (unsigned next = 0; const auto& [id, shard] : shards) {
    auto one = list[next++];
    one.setShard(id);
    one.setLineage(info.lineages.at(id));
    Write(shard, one);
  }
  return out.ToBytes();
}

BackupFile::BackupFile(std::string path, kj::AutoCloseFd fd)
    : BlockFile(std::move(path), kj::mv(fd)) {
  uint32_t format_level = 0;
  manifest_ = Manifest::Decode(ReadManifest(Kind::kBackup, format_level));
  manifest_.info.format_level = format_level;
}

std::vector<ShardLayer> LayersOf(const BackupChain& chain, ShardId shard) {
  std::vector<ShardLayer> layers;
  for (const auto& file : chain) {
    const auto listed = file->manifest().shards.find(shard);
    if (listed == file->manifest().shards.end()) break;
    layers.push_back({file, listed->second.blocks});
  }
  return layers;
}

}  // namespace troupe
