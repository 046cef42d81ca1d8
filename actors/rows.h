// Rows: replicated bytes that a module keeps for one actor, beside the state that Save() writes.
//
// A module has one table (Module::table()), whose rows have numbers. Rows change together with the
// actor: a failed turn undoes its writes, and all replicas, the disk and backups get them in the
// same batch as the turn's other changes. None of these knows what the bytes mean (docs/protocol.md
// P6.26).
//
// Row kHeadRow says that the actor uses the table, and must lead to all other rows. So write it
// with the first row, and delete it with the last.
//
// Used on the actor's event loop, while the actor is active. Errors are thrown as kj::Exception.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

namespace troupe {

class ActorRows;

// Tables below kFirstOwnTable belong to troupe's modules. The number is stored with the rows, so it
// must never change.
using TableId = uint8_t;
inline constexpr TableId kFirstOwnTable = 32;
inline constexpr TableId kTablesMax = 64;

using Row = std::shared_ptr<const std::string>;  // Null if there is no such row.
inline size_t SizeOfRow(const Row& row) { return row == nullptr ? 0 : row->size(); }
inline constexpr uint64_t kHeadRow = 0;
inline constexpr uint64_t kRowNumberMax = (uint64_t{1} << 56) - 1;
// Add this to the number of a row to make it *cold*. A durable actor is read from the disk without
// its cold rows, which may also leave memory again while it is active (ActorAccess::Fetch()).
inline constexpr uint64_t kColdRow = uint64_t{1} << 62;

// Limit for the rows that one turn writes without saving them. All these rows go into one batch,
// and the other actors of the shard wait until the replicas have this batch.
inline constexpr size_t kTurnRowBytesMax = 16 << 20;
// Limit for the saved rows of one actor that wait for a batch. An actor may run many turns while
// its shard waits for a slow replica, and the rows of all these turns go into one batch.
inline constexpr size_t kWaitingRowBytesMax = 64 << 20;

class Rows {
 public:
  // Returns false if a row is malformed. It is called once for each row that this activation has
  // not written itself.
  using IsSound = bool (*)(const Row&);

  Rows(ActorRows& all, TableId table, IsSound is_sound = nullptr)
      : all_(&all), table_(table), is_sound_(is_sound) {}

  Row Read(uint64_t number) const;  // Also returns null if the row is not sound.
  // Returns true if the row exists, but is not sound.
  bool IsDamaged(uint64_t number) const;
  // Returns true if a cold row must be fetched before it is read. A turn that can be undone after
  // it has succeeded must also fetch the rows that it replaces or deletes.
  bool IsOnDiskOnly(uint64_t number) const;
  // Adds or replaces a row. Throws FAILED if the row has more than 8 MiB, or the turn is far beyond
  // kTurnRowBytesMax.
  void Write(uint64_t number, std::string bytes);
  void Delete(uint64_t number);

  // CheckRoom() says whether this turn may write more, by kTurnRowBytesMax and kWaitingRowBytesMax.
  // Ask it before a change of several rows, so that you can refuse the change before its first
  // write.
  enum class Room : uint8_t { kEnough, kTurnIsFull, kTooManyWait };
  Room CheckRoom() const;
  uint64_t writes() const;  // Rises whenever a row of the actor changes, also by an undo.

 private:
  ActorRows* all_;
  TableId table_;
  IsSound is_sound_;
};

// A value that a module keeps in its head row. Decodes the row only if it has changed, so Get()
// costs little, and is right after an undo. `T` has `std::string Encode() const`, which returns an
// empty string if no row is needed, and `static T Decode(const std::string&)`.
template <typename T>
class HeadRow {
 public:
  explicit HeadRow(Rows rows) : rows_(rows) {}

  const T& Get() const {
    if (Row row = rows_.Read(kHeadRow); row != decoded_) {
      value_ = row == nullptr ? T() : T::Decode(*row);
      decoded_ = std::move(row);
    }
    return value_;
  }
  void Set(T value) {
    std::string bytes = value.Encode();
    bytes.empty() ? rows_.Delete(kHeadRow) : rows_.Write(kHeadRow, std::move(bytes));
    decoded_ = rows_.Read(kHeadRow);
    value_ = std::move(value);
  }

 private:
  Rows rows_;
  mutable Row decoded_;
  mutable T value_;
};

}  // namespace troupe
