#include "blob_mentions.h"

#include <algorithm>

#include "capnp/dynamic.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/rpc/words.h"
#include "troupe/state_map/tree/stored_maps.h"

namespace troupe {
namespace {

// A generic struct can contain ever new instances of itself.
constexpr size_t kSearchedStructsMax = 1000;

bool IsBlobSchema(capnp::StructSchema schema) {
  return schema.getProto().getId() == capnp::typeId<schema::Blob>();
}

capnp::Type WithoutLists(capnp::Type type) {
  while (type.isList()) type = type.asList().getElementType();
  return type;
}

bool ReachesBlob(capnp::StructSchema root) {
  std::vector<capnp::StructSchema> reached = {root};
  for (size_t next = 0; next < reached.size(); ++next) {
    if (IsBlobSchema(reached[next]) || next == kSearchedStructsMax) return true;
    for (const auto field : reached[next].getFields()) {
      const capnp::Type type = WithoutLists(field.getType());
      if (type.isStruct() && std::ranges::count(reached, type.asStruct()) == 0)
        reached.push_back(type.asStruct());
    }
  }
  return false;
}

}  // namespace

BlobMentions::BlobMentions(const StoredBackup& backup, const RestoreOptions& restored)
    : backup_(backup), restored_(restored) {
  schemas_.reserve(backup.info.schemas.size());
  for (const std::string& encoded : backup.info.schemas) {
    const TypeSchema& type =
        *schemas_.emplace_back(std::make_shared<TypeSchema>(Payload::Own(CopyWords(encoded))));
    if (restored.only ? restored.only->type != type.id()
                      : std::ranges::count(restored.without, type.name()) > 0)
      continue;
    const auto has_blob = [this](const std::optional<capnp::StructSchema>& schema) {
      return schema && MayHaveBlob(*schema);
    };
    const bool in_calls =
        !restored.only && std::ranges::any_of(type.methods(), [&](const auto& method) {
          return has_blob(method.second.params);
        });
    calls_may_have_blobs_ |= in_calls;
    if (in_calls || has_blob(type.state()) ||
        std::ranges::any_of(type.maps(), has_blob, &TypeSchema::StoredMap::values))
      types_[type.id()] = &type;
  }
}

bool BlobMentions::MayHaveBlob(capnp::Type type) {
  type = WithoutLists(type);
  if (!type.isStruct()) return false;
  for (const auto& [schema, result] : judged_) {
    if (schema == type.asStruct()) return result;
  }
  return judged_.emplace_back(type.asStruct(), ReachesBlob(type.asStruct())).second;
}

void BlobMentions::Read() {
  for (const auto& [shard, lineage] : backup_.info.lineages) ReadShard(shard);
  if (calls_may_have_blobs_) ReadCalls();
}

void BlobMentions::ReadShard(ShardId shard) {
  ActorId owner;  // Whose maps are being read.
  StoredMaps maps([&](const StoredMapEntry& entry) {
    for (const TypeSchema::StoredMap& map : types_.at(owner.type)->maps()) {
      if (map.name == entry.map && entry.has_struct()) ReadMessage(owner, map.values, entry.value);
    }
  });
  for (const auto next = backup_.open(shard); const auto page = next();) {
    for (const ActorUpdate& image : *page) {
      const ActorView actor = OwnerOf(image.actor);
      const auto type = types_.find(actor.type);
      if (type == types_.end() || (restored_.only && !ActorView::Equal()(actor, *restored_.only)))
        continue;
      if (image.actor.type != kRowType) {
        ReadMessage(ActorId(actor), type->second->state(), image.state);
      } else if (const auto row = RowId::Decode(ActorId(image.actor))) {
        if (row->owner != owner) maps.End();
        owner = row->owner;
        maps.Add(row->id, image.state);
      }
    }
  }
  maps.End();
}

void BlobMentions::ReadCalls() {
  const BackupContents contents = BackupContents::Of(backup_);
  for (const OpenLetter& open : contents.letters) {
    const auto type = types_.find(open.letter.target().type);
    if (!open.is_call() || type == types_.end()) continue;
    const Letter::Content call = open.letter.content();
    if (const TypeSchema::Method* method = type->second->Find(call.interface_id, call.method_id))
      ReadMessage(ActorId(call.target), method->params, open.letter.params().bytes());
  }
}

void BlobMentions::ReadMessage(const ActorId& actor,
                               const std::optional<capnp::StructSchema>& schema,
                               std::string_view bytes) {
  if (!schema || bytes.empty() || !MayHaveBlob(*schema)) return;
  // One that its schema cannot read, as after a change of state_version, must not hide the others.
  (void)kj::runCatchingExceptions([&] {
    IncomingMessage message(Payload::Own(CopyWords(bytes)), Share(refs_));
    ReadValue(actor, message.root().getAs<capnp::DynamicStruct>(*schema));
  });
}

void BlobMentions::ReadValue(const ActorId& actor, const capnp::DynamicValue::Reader& value) {
  if (value.getType() == capnp::DynamicValue::LIST) {
    for (const auto element : value.as<capnp::DynamicList>()) ReadValue(actor, element);
    return;
  }
  auto fields = value.as<capnp::DynamicStruct>();
  if (IsBlobSchema(fields.getSchema())) {
    const capnp::AnyStruct::Reader any = fields;
    const Blob blob = Blob::Read(any.as<schema::Blob>());
    if (blob && blob.size > 0) found_.try_emplace(blob.id, BlobMention{blob, actor});
    return;
  }
  for (const auto field : fields.getSchema().getFields()) {
    if (MayHaveBlob(field.getType()) && fields.has(field)) ReadValue(actor, fields.get(field));
  }
}

}  // namespace troupe
