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
  for (const ActorUpdate& image : page) {
    AddTombstones(id, &image.actor);
    const ActorUpdate* old = shard.base.get();
    const bool known = old != nullptr && ActorView::Equal()(old->actor, image.actor);
    if (!known || old->state != image.state || old->books != image.books) Add(id, image);
    if (known) shard.base.Next();
  }
}

void BackupEncoder::End(ShardId id) {
  AddTombstones(id, nullptr);
  WriteBlock(id);
  open_.erase(id);
}

// Notes that the actors of the base are gone, up to `before` or, if that is null, to the end.
void BackupEncoder::AddTombstones(ShardId id, const ActorView* before) {
  for (MergedShard& base = open_.at(id).base;
       base.get() != nullptr &&
       (before == nullptr || ActorView::Less()(base.get()->actor, *before));
       base.Next())
    Add(id, {.actor = base.get()->actor, .kind = ActorUpdate::Kind::kTombstone});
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
  manifest_.shards[id].blocks.push_back(
      {Append(block), static_cast<uint32_t>(block.size()), ChecksumOfBytes(block)});
  block.clear();
}

void BackupEncoder::AppendManifest(BackupInfo info, StoredBlobs blobs) {
  manifest_.info = std::move(info);
  manifest_.blobs = std::move(blobs);
  if (!base_.empty()) manifest_.base = base_.front()->manifest().info.id;
  Append(manifest_.Encode());
}

}  // namespace troupe
