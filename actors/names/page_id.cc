#include "troupe/actors/names/page_id.h"

#include "troupe/actors/names/big_endian.h"

namespace troupe {

ActorId PageId::Encode() const {
  return {kPageType, ToBigEndian(owner.type) + ToBigEndian(number) + owner.key};
}

std::optional<PageId> PageId::Decode(const ActorId& id) {
  const std::string_view key = id.key;
  if (id.type != kPageType || key.size() < 16) return std::nullopt;
  return PageId{{FromBigEndian(key.substr(0, 8)), std::string(key.substr(16))},
                FromBigEndian(key.substr(8, 8))};
}

}  // namespace troupe
