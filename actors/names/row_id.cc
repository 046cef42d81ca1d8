#include "troupe/actors/names/row_id.h"

#include "troupe/actors/names/big_endian.h"

namespace troupe {

ActorId RowId::Encode() const {
  return {kRowType, ToBigEndian(owner.type) + ToBigEndian(id) + owner.key};
}

std::optional<RowId> RowId::Decode(const ActorId& id) {
  const std::string_view key = id.key;
  if (id.type != kRowType || key.size() < 16) return std::nullopt;
  return RowId{{FromBigEndian(key.substr(0, 8)), std::string(key.substr(16))},
               FromBigEndian(key.substr(8, 8))};
}

}  // namespace troupe
