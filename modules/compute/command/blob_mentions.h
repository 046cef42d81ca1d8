// BlobMentions: finds the blobs that the states, maps and waiting calls of a backup name, by the
// schemas of that backup. It cannot see a Blob whose bytes a program has copied into a Data field.
//
// Blocks, and throws what the backup throws. It keeps about 200 bytes for each blob.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "backup_source.h"
#include "capnp/dynamic.h"
#include "troupe/compute/blob.h"
#include "troupe/http/json/type_schema.h"
#include "troupe/ops/backup/cluster_restore.h"

namespace troupe {

struct BlobMention {
  Blob blob;
  ActorId actor;  // The first that names it.
};

class BlobMentions {
 public:
  // Looks only at what a restore with these options takes. Both outlive this object.
  BlobMentions(const StoredBackup& backup, const RestoreOptions& restored);

  bool are_possible() const { return !types_.empty(); }  // Some schema has a Blob.
  void Read();
  std::map<Id128, BlobMention>& found() { return found_; }

 private:
  bool MayHaveBlob(capnp::Type type);
  void ReadShard(ShardId shard);
  void ReadCalls();
  void ReadMessage(const ActorId& actor, const std::optional<capnp::StructSchema>& schema,
                   std::string_view bytes);
  void ReadValue(const ActorId& actor, const capnp::DynamicValue::Reader& value);

  const StoredBackup& backup_;
  const RestoreOptions& restored_;
  const kj::Own<CallOrigin> refs_ = OriginOfShownRefs();
  std::vector<std::shared_ptr<const TypeSchema>> schemas_;  // They own those of the others.
  std::map<uint64_t, const TypeSchema*> types_;             // Those that have a Blob.
  bool calls_may_have_blobs_ = false;
  std::vector<std::pair<capnp::StructSchema, bool>> judged_;  // The results of MayHaveBlob().
  std::map<Id128, BlobMention> found_;
};

}  // namespace troupe
