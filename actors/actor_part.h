// ActorPart: what a module adds to one active actor. ActorAccess: what the part may do with that
// actor. docs/guide/modules.md shows how to write one.
//
// A part keeps all that must last in the actor's rows (rows.h). It is made when the actor first
// uses the module, or is activated with rows of its table, and it outlives the actor's objects.
//
// Used on the actor's event loop. Errors are thrown as kj::Exception. If a function of a part
// throws or crashes, this counts as a failure of its actor.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/rows.h"
#include "troupe/actors/wake_time.h"
#include "troupe/runtime/ids.h"

namespace troupe {

class ActorBase;
class DeepPart;
class UnknownFields;
struct ActorType;

class ActorPart {
 public:
  virtual ~ActorPart() noexcept(false) = default;

  // Returns when Wake() must be called, on whichever node has the actor by then. troupe asks again
  // whenever rows of the actor have changed, so derive the time from the rows alone.
  virtual WakeTime NextWake() const { return {}; }
  // Called between turns, at or after NextWake(), and again as long as that time has passed. It may
  // start one turn, or change rows and Commit(). `cut` is set if a failover has interrupted a turn
  // of this part, and is the PartTurn::note of that turn. Then start the same turn again from the
  // note alone, because OnActivate() may have changed the rows since.
  virtual void Wake(absl::Time /*now*/, std::optional<std::string_view> /*cut*/) {}
  // Called at the end of a turn that this part has started. With kGoOn, the turn has succeeded, or
  // has failed after an effect and is now a dead letter. Then write the rows that keep Wake() from
  // starting it again. With kRetry, the turn has left no trace. If the rows of a successful turn
  // cannot be saved, they are undone. So this function may be called more than once for one turn.
  enum class Next : uint8_t { kGoOn, kRetry };
  virtual void OnTurnEnd(Next) {}
  // Called between turns, after a turn of this part has failed and was undone. Return true if the
  // part deals with that by itself, such as by retrying later: it may change rows and Commit(), and
  // gets no OnTurnEnd(kGoOn). Otherwise the failure counts against the actor (see Supervision).
  virtual bool TakesFailure(const kj::Exception&, Next) { return false; }
  // Returns true if the actor must not expire, because the part has work that has not ended.
  virtual bool HasOpenWork() const { return !NextWake().never(); }
  // Names the turns of this part in errors and logs. troupe asks once. Both texts must live as long
  // as the program.
  struct Names {
    const char* turn = "a module's turn";  // Such as "a reminder".
    const char* code = "a module";         // The user's function that runs, such as "OnReminder".
  };
  virtual Names names() const { return {}; }

  // Called at the end of a turn that has called Erase(). Delete all rows here. The head row is
  // deleted anyway.
  virtual void OnErase() {}
  // Returns how many cold rows (rows.h) the table has, with the changes of the running turn. An
  // erasure needs memory for each, so troupe limits their number.
  virtual size_t CountColdRows() const { return 0; }

  // Only modules in troupe's own tree can override this, because DeepPart is private.
  virtual DeepPart* deep() { return nullptr; }
  // Returns the name of a field that a newer program may have stored in the rows, and that this
  // program would lose by reading and writing them. If the result is not empty, this program does
  // not run the actor.
  virtual std::string FindUnknownField(const UnknownFields&) const { return ""; }
};

// A turn that no call has started. It succeeds, fails and is supervised like the turn of a timer.
struct PartTurn {
  // Identifies the run, and so the steps in its journal. Use the same id whenever the turn is
  // retried for the same reason, and never for another reason.
  Id128 id;
  std::string note;  // At most 768 KiB. See ActorPart::Wake().
  kj::Function<kj::Promise<void>(ActorBase& object)> work;
};

class ActorAccess {
 public:
  virtual const ActorId& id() const = 0;
  virtual const ActorType& type() const = 0;
  virtual std::string Name() const = 0;    // Such as "Counter/alice".
  virtual absl::Time WallNow() const = 0;  // The cluster's time (runtime/cluster_clock.h).
  // Returns the number of the running turn, or a new number between turns. No two turns of the
  // actor have the same number.
  virtual uint64_t turn_number() const = 0;

  // Returns the part of the module with this table. Throws FAILED, naming `module` and the function
  // `called`, if the program has no such module.
  virtual ActorPart& Part(TableId table, std::string_view module, std::string_view called) = 0;
  // Returns the actor's rows in `table`. If `is_sound` is given, it checks each row that was stored
  // by an earlier activation.
  virtual Rows rows(TableId table, Rows::IsSound is_sound = nullptr) = 0;
  // Reads a cold row from the disk (rows.h). It stays in memory while the result is held. Call it
  // only in a turn, and let that turn own the promise.
  virtual kj::Promise<Row> Fetch(TableId table, uint64_t number) = 0;

  // Throws FAILED, naming the function `called`, unless this kind of turn is running.
  enum class Turn : uint8_t {
    kChanging,  // Any turn that may change the actor.
    kFinal,     // Like kChanging, but neither OnDeactivate() nor a tentative call.
  };
  virtual void Require(Turn turn, std::string_view called) const = 0;

  // These two may be called only between turns, in ActorPart::Wake(). Commit() saves the rows that
  // Wake() has written, and replicates them. It throws OVERLOADED if they grow while memory is
  // full.
  virtual void Commit() = 0;
  virtual void StartTurn(PartTurn turn) = 0;

  // Shows work that keeps failing in `troupe status`, the dashboard and the metrics.
  struct Failing {
    std::string name;  // Unique within the actor. A later note with this name replaces this one.
    // Such as "a reminder of Plan". It is the label of a metric, so it has few values and no
    // secret.
    std::string what = {};
    std::string error = {};
    // When the note lapses, by WallNow(). Choose a time after the next attempt.
    absl::Time until = absl::InfinitePast();
  };
  virtual void NoteFailing(Failing work) = 0;

  // Throws FAILED if the actor is only one of a backup that is being checked (checks_rows.h).
  virtual void RequireNode() const {}

 protected:
  ~ActorAccess() = default;
};

}  // namespace troupe
