// RowId: names one row of an actor (rows.h). A shard stores each row like an actor of its own
// (docs/protocol.md P6.26), so a RowId can be written as an ActorId.
//
// This ActorId has the type kRowType. Its key has three parts: the id of the type of the actor that
// owns the row (8 bytes, big-endian), `id` (likewise), and the key of that actor. Nobody can call a
// row, because no node hosts kRowType. A row is in the shard of its owner, whatever ShardOf()
// returns for the row.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "troupe/actors/names/actor_id.h"

namespace troupe {

// No interface has this id, because Cap'n Proto sets the highest bit of all ids.
inline constexpr uint64_t kRowType = 0x7061676573;
inline constexpr size_t kRowKeyBytesMax = 16 + kKeyBytesMax;

// The id of a row has its table in the highest byte, and its number in the others.
constexpr uint64_t IdOfRow(uint8_t table, uint64_t number) {
  return uint64_t{table} << 56 | number;
}
constexpr uint8_t TableOfRow(uint64_t id) { return static_cast<uint8_t>(id >> 56); }
using TableSet = uint64_t;  // One bit for each table.
constexpr TableSet SetOf(uint8_t table) { return table < 64 ? TableSet{1} << table : 0; }
inline constexpr uint8_t kSavepointTable = 0;  // The only table of the core.

struct RowId {
  ActorId owner;
  uint64_t id = 0;

  ActorId Encode() const;
  // Returns nothing if `id` does not name a row.
  static std::optional<RowId> Decode(const ActorId& id);
};

}  // namespace troupe
