// RowId: names one row of an actor (rows.h). A shard stores each row like an actor of its own
// (docs/protocol.md P6.26), so a RowId can be written as an ActorId.
//
// This ActorId has the type kRowType. Its key is the owner's type, the size of its key, that key,
// and `id`, with big-endian numbers. So the rows of one actor are neighbours. Nobody can call a
// row, because no node hosts kRowType. A row is in the shard of its owner, whatever ShardOf()
// returns for the row. The rows of a shard itself have an owner of the type 0.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "troupe/actors/names/actor_view.h"

namespace troupe {

// No interface has this id, because Cap'n Proto sets the highest bit of all ids.
inline constexpr uint64_t kRowType = 0x7061676573;
inline constexpr size_t kRowKeyBytesMax = 320 + kKeyBytesMax;  // An IndexRowId needs the most.

// The id of a row has its table in the highest byte, and its number in the others. The two highest
// bits mark the old values of a savepoint, and cold rows (rows.h).
constexpr uint64_t IdOfRow(uint8_t table, uint64_t number) {
  return uint64_t{table} << 56 | number;
}
constexpr uint8_t TableOfRow(uint64_t id) { return static_cast<uint8_t>(id >> 56); }
constexpr bool IsColdRow(uint64_t id) { return id >> 62 == 1; }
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

// An entry in a durable shard's index of the actors that want to wake (P6.34). It is stored as a
// row whose key consists of the number 1, `at_ms` and the actor. So the index is sorted by time.
struct WakeRowId {
  static constexpr uint64_t kAtStart = 0;  // The shard reads the actor when it begins to serve.
  static constexpr uint64_t kListed = 1;   // See Module::lists_actors().
  static constexpr uint64_t kFirstTime = 2;

  uint64_t at_ms = 0;  // Milliseconds since 1970, or kAtStart or kListed.
  ActorId actor = {};

  ActorId Encode() const;
  static std::optional<WakeRowId> Decode(const ActorId& id);
};

// An entry of an index that a schema declares (modules/queries/README.md I2). It is stored as a row
// whose key consists of the number 2, `edition` and `place`, so the entries are sorted by these.
struct IndexRowId {
  uint64_t edition = 0;
  std::string_view place = {};

  ActorId Encode() const;
  static std::optional<IndexRowId> Decode(ActorView id);  // Borrows from `id`.
};

// Returns the actor of a RowId or WakeRowId. For an actor, returns that actor. An IndexRowId has an
// owner that never exists, so nothing keeps it in memory.
ActorView OwnerOf(ActorView id);
bool IsColdRow(ActorView id);
inline bool IsShardsOwn(ActorView id) { return OwnerOf(id).type == 0; }

// A range of actors and rows, from `first` up to but not including `end`. By default it has all.
struct IdRange {
  ActorId first = {};
  ActorId end = {UINT64_MAX, ""};

  static IdRange Only(ActorView id);
  static IdRange RowsOf(ActorView owner);
  static IdRange RowsBeforeCold(ActorView owner);
  static IdRange RowsAfterCold(ActorView owner);
  static IdRange ShardsOwnRows();
  static IdRange WakeRows(uint64_t first_ms, uint64_t end_ms);
};

}  // namespace troupe
