#include "troupe/membership/map/index_memo.h"

#include <algorithm>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/membership/map/membership_mutations.h"
#include "troupe/membership/map/outline.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {
namespace {

// Such a node may become the primary of any shard of the type, even if it lacks the type itself.
bool SharesShardsWith(const NodeEntry& node, uint64_t type, const ClusterState& map) {
  const size_t set = map.RoleOfType(type);
  return node.state != NodeState::kLeft &&
         std::ranges::any_of(node.types, [&](uint64_t own) { return map.RoleOfType(own) == set; });
}

// All that goes into the hash only rises, or is never the same again.
uint64_t EditionOf(const std::string& key, uint64_t number, uint64_t type,
                   const ClusterState& map) {
  const uint64_t losses = LossesOfType(type, map);
  const int64_t released_ms = absl::ToUnixMillis(Restoration::Of(map).released_at);
  const Id128 hash = HashedId(absl::StrCat(key, " ", map.cluster.ToString(), " ", map.generation,
                                           " ", number, " ", losses, " ", released_ms));
  return hash.lo >> 1 | 1;
}

}  // namespace

uint64_t LossesOfType(uint64_t type, const ClusterState& map) {
  uint64_t losses = 0;
  const size_t set = map.RoleOfType(type);
  for (ShardId i = 0, first = map.FirstShardOf(set); i < map.roles[set].shards; ++i) {
    const ShardEntry& shard = map.shards[first + i];
    losses += shard.lineage + (shard.state == ShardState::kLost ? 1 : 0) + shard.settled;
  }
  return losses;
}

std::string IndexMemo::PrefixOf(std::optional<uint64_t> type) {
  return type ? absl::StrFormat("index/%016x/", *type) : "index/";
}

std::string IndexMemo::KeyOf(uint64_t type, uint64_t index) {
  return PrefixOf(type) + absl::StrFormat("%016x", index);
}

std::vector<uint64_t> IndexMemo::IndexesOf(uint64_t type, const ClusterState& map) {
  const std::string prefix = PrefixOf(type);
  std::vector<uint64_t> ids;
  for (const Memo& memo : map.memos) {
    if (uint64_t id = 0;
        memo.key.starts_with(prefix) && absl::SimpleHexAtoi(memo.key.substr(prefix.size()), &id))
      ids.push_back(id);
  }
  return ids;
}

IndexMemo IndexMemo::Decode(std::string_view bytes) {
  IndexMemo memo;
  uint32_t keepers = 0;
  if (!TakeFlat(bytes, memo.number) || !TakeFlat(bytes, memo.complete) || !TakeFlat(bytes, keepers))
    return {};
  for (Boot boot = 0; memo.keepers.size() < keepers && TakeFlat(bytes, boot);)
    memo.keepers.push_back(boot);
  return memo;
}

std::string IndexMemo::Encode() const {
  std::string bytes;
  AppendFlat(number, bytes);
  AppendFlat(complete, bytes);
  AppendFlat(static_cast<uint32_t>(keepers.size()), bytes);
  for (const Boot boot : keepers) AppendFlat(boot, bytes);
  return bytes;
}

IndexStanding IndexStanding::Of(const ClusterState& map, uint64_t type, uint64_t index) {
  if (map.format_level < kLevelOfMemos) return {Stage::kOldFormat};
  const std::string key = IndexMemo::KeyOf(type, index);
  const IndexMemo memo = IndexMemo::Decode(map.MemoOf(key));
  for (const NodeEntry& node : map.nodes) {
    if (SharesShardsWith(node, type, map) && std::ranges::count(memo.keepers, node.boot) == 0)
      return {Stage::kNotKept, 0, node.name};
  }
  if (Restoration::Of(map).held()) return {Stage::kHeld};
  const uint64_t edition = EditionOf(key, memo.number, type, map);
  return {memo.complete == edition ? Stage::kComplete : Stage::kFilling, edition};
}

std::string IndexStanding::Describe() const {
  switch (stage) {
    case Stage::kOldFormat:
      return "needs format level 2: run `troupe raise-level`, and then `troupe rolling-restart`";
    case Stage::kHeld:
      return "is filled after `troupe release`";
    case Stage::kNotKept:
      return absl::StrCat("waits for node ", lacking,
                          " to start with a program that declares it, or to be removed");
    case Stage::kFilling:
      return "is being filled";
    case Stage::kComplete:
      break;
  }
  return "is complete";
}

void NoteIndexesOf(Boot joined, const std::vector<HostedType>& types, ClusterState& map) {
  if (map.format_level < kLevelOfMemos) return;
  std::set<std::string> declared;
  for (const HostedType& type : types) {
    for (const uint64_t index : OutlineParts::Parse(type.outline.text()).indexes)
      declared.insert(IndexMemo::KeyOf(type.id, index));
  }
  for (const std::string& key : declared) {
    const auto at = std::ranges::lower_bound(map.memos, key, {}, &Memo::key);
    if (at == map.memos.end() || at->key != key)
      map.memos.insert(at, {key, IndexMemo{joined}.Encode()});
  }
  const auto is_gone = [&map](Boot boot) {
    const NodeEntry* node = map.FindBoot(boot);
    return node == nullptr || node->state == NodeState::kLeft;
  };
  for (const HostedType& type : map.types) {
    if (!SharesShardsWith(*map.FindBoot(joined), type.id, map)) continue;
    const std::string prefix = IndexMemo::PrefixOf(type.id);
    auto at = std::ranges::lower_bound(map.memos, prefix, {}, &Memo::key);
    for (; at != map.memos.end() && at->key.starts_with(prefix); ++at) {
      IndexMemo memo = IndexMemo::Decode(at->value);
      std::erase_if(memo.keepers, is_gone);
      if (declared.contains(at->key)) {
        memo.keepers.push_back(joined);
      } else if (!Mutated(kIndexSurvivesRollback)) {
        memo.number = joined;
      }
      at->value = memo.keepers.empty() ? "" : memo.Encode();
    }
  }
  std::erase_if(map.memos, [](const Memo& memo) { return memo.value.empty(); });
}

}  // namespace troupe
