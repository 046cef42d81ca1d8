// ActorBooks: all that troupe itself keeps for an actor: call records, the begun turn
// and the agenda. BooksWriter turns them into the bytes that the copies of the shard store unread.
//
// Does no I/O and reads no clock. The bytes are a sequence of pieces. The first has the whole
// books, and each later one has changes. Their times count from the first piece, so they fit any
// clock.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/state/begun_turn.h"
#include "troupe/actors/state/call_record.h"
#include "troupe/actors/wake_time.h"

namespace troupe {

// What a shard must know of an actor's rows without reading them.
struct Agenda {
  TableSet tables = 0;  // The tables in which the actor has rows.
  WakeTime wake = {};

  bool has_savepoint() const { return (tables & SetOf(kSavepointTable)) != 0; }
  friend bool operator==(const Agenda&, const Agenda&) = default;
};
using SharedAgenda = std::shared_ptr<const Agenda>;

// Each piece ends with a summary, so a shard can look through its actors without reading more.
struct BooksSummary {
  uint64_t turn = 0;               // The number of the actor's next turn (P6.5).
  uint64_t oldest_repeatable = 0;  // Its oldest turn that may have to run again.
  bool resume = false;             // It has asked for Resume().
  bool called = false;  // It has called other actors, so it must never use a turn number again.
  Agenda agenda = {};
  bool has_begun = false;  // BooksWriter sets this.

  // Returns the defaults if `books` are empty or malformed.
  static BooksSummary Of(std::string_view books);
  // Returns true if the actor must be active, even if nobody calls it.
  bool MustRun() const {
    return resume || agenda.wake.at_once() || has_begun || agenda.has_savepoint();
  }
};

struct ActorBooks {
  BooksSummary summary = {};
  RecordTable records = {};
  SharedBegun begun = nullptr;

  // `written` is the time of the last piece, by this node's clock. Throws FAILED if the bytes are
  // malformed or over a limit.
  static ActorBooks Read(std::string_view bytes, absl::Time written);
  std::string Encode(absl::Time now) &&;
};

class BooksWriter {
 public:
  struct Piece {
    std::string bytes;
    bool whole = false;  // It replaces all earlier pieces. Otherwise it follows them.
  };
  // Returns what has changed since the last call, and clears the changes of `records`. Returns the
  // whole books the first time, and whenever that costs no more than the changes before it.
  Piece Write(absl::Time now, BooksSummary summary, RecordTable& records, SharedBegun begun);
  void StartOver() { first_bytes_ = 0; }  // The next piece has the whole books.

 private:
  absl::Time first_written_;
  uint32_t first_bytes_ = 0;
  uint32_t all_bytes_ = 0;
  SharedBegun begun_;  // As of the last piece.
};

}  // namespace troupe
