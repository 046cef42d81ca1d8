#include "troupe/actors/channels/floors.h"

#include "troupe/rpc/flat_bytes.h"

namespace troupe {

std::string Floors::Announce(uint64_t map_version) {
  std::string out;
  if (!raised_.empty()) AppendFlat(map_version, out);
  for (const auto& [shard, floor] : std::exchange(raised_, {})) AppendFlat(floor, out);
  return out;
}

void Floors::Hear(const ClusterState& map, std::string_view announcement) {
  uint64_t map_version;
  if (!TakeFlat(announcement, map_version) || map_version > map.version) return;
  for (Floor floor; TakeFlat(announcement, floor) && floor.shard < map.shards.size();) {
    SenderId& sender = senders_[floor.shard];
    if (floor.number <= Of(sender)) continue;
    // If the shard has a new sender id, the old one needs no floor any more. Its letters are from
    // past epochs, and so are refused anyway.
    floors_.erase(std::exchange(sender, floor.sender));
    floors_[sender] = floor.number;
  }
}

}  // namespace troupe
