#include "troupe/ops/backup/backup_encoder.h"

#include "troupe/actors/replication/replica_message.h"

namespace troupe {

void BackupEncoder::Begin() {
  open_.clear();
  manifest_ = {};
}

void BackupEncoder::Take(ShardId id, const Updates& page) {
  OpenShard& shard = open_.try_emplace(id, base_, id).first->second;
  uint32_t& crc32c = manifest_.shards[id].crc32c;
  crc32c = ChecksumOfBytes(page.bytes(), crc32c);
  for (const ActorUpdate& image : page)
    shard.since_base.Next(&image, [&](const ActorUpdate& change) { Add(id, change); });
}

void BackupEncoder::End(ShardId id) {
  open_.at(id).since_base.Next(nullptr, [&](const ActorUpdate& change) { Add(id, change); });
  WriteBlock(id);
  open_.erase(id);
}

void BackupEncoder::Add(ShardId id, const ActorUpdate& update) {
  std::string& block = open_.at(id).block;
  if (block.size() + update.encoded_bytes() > kChunkBytes) WriteBlock(id);
  block.reserve(kChunkBytes);
  update.AppendTo(block);
}

void BackupEncoder::WriteBlock(ShardId id) {
  std::string& block = open_.at(id).block;
  if (block.empty()) return;
  manifest_.shards[id].blocks.push_back(FileBlock::Of(Append(block), block));
  block.clear();
}

void BackupEncoder::AppendManifest(BackupInfo info, StoredBlobs blobs) {
  manifest_.info = std::move(info);
  manifest_.blobs = std::move(blobs);
  if (!base_.empty()) manifest_.base = base_.front()->manifest().info.id;
  Append(BlockFile::WithFooter(manifest_.Encode(), BlockFile::Kind::kBackup,
                               manifest_.info.format_level));
}

}  // namespace troupe
