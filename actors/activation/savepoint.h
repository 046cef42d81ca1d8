// Savepoint: what an actor goes back to if a module undoes its tentative calls (see Claim in
// calls/call.h): its state, its rows and its one-way calls.
//
// Not thread-safe. The savepoint is kept in rows of the actor, so the next primary has it, too
// (docs/protocol.md P6.15). It copies a row when a tentative turn first changes it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "troupe/actors/channels/letter.h"
#include "troupe/actors/state/actor_rows.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// An undo puts all old rows back in one batch, so a savepoint has the limit of a turn.
inline constexpr size_t kSavepointRowsMax = 1 << 16;
inline constexpr size_t kSavepointBytesMax = kTurnRowBytesMax;

// The letters of tentative turns share one row.
inline constexpr size_t kSavepointLetterBytesMax = 4 << 20;

struct Savepoint {
  TableId holder = 0;  // The table of the module that decides.
  Id128 claim;
  std::string note;                 // The data that this module needs after a failover.
  uint64_t turn = 0;                // The first tentative turn.
  Row state;                        // The actor's state before that turn.
  std::set<uint64_t> changed = {};  // The ids of the rows that tentative turns have changed.
  size_t bytes = 0;                 // The size of their old values.
  Row letters = nullptr;            // The one-way calls of tentative turns.

  // Returns null if the actor has no savepoint. Throws kj::Exception if it is malformed.
  static std::unique_ptr<Savepoint> Load(ActorRows& rows);

  static ActorId RowOfState(const ActorId& actor);  // The row exists unless `state` is empty.
  static ActorId RowOfLetters(const ActorId& actor);
  // Returns the row `id` of an actor with a savepoint, as an undo would leave it.
  static Row ReadFinal(absl::FunctionRef<Row(uint64_t id)> read, uint64_t id);

  std::vector<Letter> ListLetters() const;
  // The caller must save the rows that these functions write.
  void Write(ActorRows& rows) const;
  // Keeps the old values of the unsaved rows. Returns false, and changes nothing, if that would
  // exceed a limit.
  bool Cover(ActorRows& rows);
  void HoldBack(std::span<const Letter> told, ActorRows& rows);
  void PutRowsBack(ActorRows& rows) const;
  void Delete(ActorRows& rows) const;

 private:
  void WriteHead(ActorRows& rows) const;
};

}  // namespace troupe
