// ActorBooks: the data that troupe itself keeps for an actor, beside its state and its rows: the
// run that it is in, its agenda, and when it was last used. The replicas of the shard store these
// bytes without reading them.
//
// Does no I/O and reads no clock.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/state/begun_turn.h"
#include "troupe/actors/wake_time.h"

namespace troupe {

// What a shard must know of an actor's rows without reading them.
struct Agenda {
  TableSet tables = 0;  // The tables in which the actor has rows.
  WakeTime wake = {};
  uint32_t labels = 0;  // The bits by which queries find the actor: see Module::labels().

  bool has_savepoint() const { return (tables & SetOf(kSavepointTable)) != 0; }
  friend bool operator==(const Agenda&, const Agenda&) = default;
};
using SharedAgenda = std::shared_ptr<const Agenda>;

// The books begin with a summary, so a shard can look through its actors without reading more.
struct BooksSummary {
  Agenda agenda = {};
  bool has_begun = false;  // There is a BegunTurn. Encode() ignores this field.
  // About when the actor was last called, by the wall clock. Only for types that expire.
  absl::Time used = absl::InfinitePast();
  // The type's expire_after when `used` was written. The longer it is, the less exact is `used`.
  absl::Duration life = {};

  // Returns the defaults if `books` are empty or malformed.
  static BooksSummary Of(std::string_view books);
  // Returns true if the actor must be active, even if nobody calls it.
  bool MustRun() const { return agenda.wake.at_once() || has_begun || agenda.has_savepoint(); }
};

struct ActorBooks {
  BooksSummary summary = {};
  SharedBegun begun = nullptr;

  // `written` is the time of Encode(), by this node's clock. Throws FAILED if the bytes are
  // malformed or over a limit.
  static ActorBooks Read(std::string_view bytes, absl::Time written);
  RecycledString Encode(absl::Time now) const;
};

}  // namespace troupe
