// ActorTypeOptions: the options that a program sets for all actors of one type.
//
// Plain values, passed to Main::Host() or Registry::Host(). Every node that hosts the type must use
// the same values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/time/time.h"

namespace troupe {

// What happens after a turn has failed (docs/decisions.md).
struct Supervision {
  enum class Directive : uint8_t {
    kRestart,  // Undo the turn. The actor continues from its last saved state, in a new object.
    // Undo the turn and end the actor: waiting calls fail. The next call or reminder starts the
    // actor again.
    kStop,
    kEscalate,  // Undo the turn and suspend the actor at once.
  } directive = Directive::kRestart;

  // If more turns than this fail within `window`, the actor is suspended: its calls are refused
  // with the last error. Only failures that no caller learns of are counted: those of OnActivate(),
  // timers and notices. A method that throws is not counted, because its caller gets the error. Nor
  // is a reminder, which backs off by itself.
  size_t failures_max = 5;
  absl::Duration window = absl::Seconds(60);
  // How long the actor pauses after a counted failure, before it runs anything again. The pause
  // doubles with each failure in the window, up to pause_max, and is multiplied by a random factor
  // from 0.5 to 1.5.
  absl::Duration pause_min = absl::Milliseconds(100);
  absl::Duration pause_max = absl::Seconds(5);
  // How long a suspension lasts. After that, the actor may run again, but is suspended again if
  // OnActivate() fails. With InfiniteDuration(), the suspension lasts until an operator runs
  // `troupe resume`.
  absl::Duration suspended_for = absl::Minutes(5);
};

// An actor object that has had no call for this long is destroyed, unless another time is set. This
// time is as long as the longest deadline of a call. So by then, all earlier callers of the object
// have got an answer or an error.
inline constexpr absl::Duration kIdleTimeoutDefault = absl::Minutes(5);

// How long a turn may take, unless another limit is set. The limit is twice the longest deadline of
// a call, because a turn may wait for calls to other actors.
inline constexpr absl::Duration kTurnLimitDefault = absl::Minutes(10);

struct ActorTypeOptions {
  // A node hosts the type only if the node's setting `roles` contains this role or is empty. Each
  // role has its own shards. The role of a type stays the same for as long as the cluster lives.
  std::string role = "default";
  // An actor object that has had no call for this long is destroyed. The actor's state is kept, and
  // the next call creates a new object. With zero, idle objects are never destroyed.
  absl::Duration idle_timeout = kIdleTimeoutDefault;
  Supervision supervision = {};
  // A turn that takes longer than this (with a precision of a second) fails: its changes are
  // undone, and the actor continues with the waiting calls. That does not apply to a turn that has
  // had an effect, which only an operator can end. With InfiniteDuration(), there is no limit.
  absl::Duration turn_limit = kTurnLimitDefault;
  // If code of an actor runs this long without waiting, and so blocks its worker, the node hands
  // its shards to other nodes, and the call fails. After 30 times as long, the node ends. With
  // InfiniteDuration(), there is no limit. See docs/runbooks.md.
  absl::Duration block_limit = absl::Seconds(1);
  // For types without state, whose objects form a pool: how many objects run at once on each event
  // loop of a node. Further calls wait.
  size_t pool_size = 64;
  // The version of the state that Save() writes. Raise it if an older program must not run an actor
  // that this one has saved, for a reason that no schema shows: for example, because a field now
  // counts cents instead of euros. A node with a lower version lets the actor's calls wait. New
  // fields need no new version (docs/guide/schemas.md).
  uint32_t state_version = 0;
  // With a data directory (--data-dir), every type is durable: a call is answered once all in-sync
  // replicas have flushed its change. With `durable`, a node that has none does not start. With
  // `memory_only`, the state is never written to a disk, and is lost when all nodes with a replica
  // have ended. What these two and the next decide stays the same for as long as the cluster lives
  // (docs/guide/state.md).
  bool durable = false;
  bool memory_only = false;
  // If all replicas of such an actor are lost, it starts again with empty state. Calls to other
  // actors then fail with StateLost, until an operator runs `troupe recover`.
  bool starts_empty = false;
  // How long the answer to a call with an idempotency key is kept (the HTTP header Idempotency-Key,
  // or a ref's WithIdempotencyKey()). In that time, a call with the same key gets this answer
  // instead of running. The answer is kept for at least a minute after the call's deadline. A key
  // takes about 1 kB of the cluster's memory, and four times its result.
  absl::Duration idempotency_ttl = absl::Minutes(10);
  // An actor that has had no call for this long is erased, within a further quarter of that time,
  // unless it still has work such as a reminder. At least 5 s. Also limits `idle_timeout`. Needs
  // the module Queries (docs/guide/queries.md).
  std::optional<absl::Duration> expire_after = std::nullopt;
  // Set this if your nodes call the actor when they start, so that even a new cluster has state for
  // it. `troupe restore` then replaces that state, instead of refusing to work.
  bool replaced_by_restore = false;
  // By default, a program keeps the stored fields that it does not know, or does not run the actor
  // if it cannot keep them. With this, it runs the actor, and **their values are lost**. The
  // setting `drop-unknown-fields` does the same for a program that is built already.
  bool drop_unknown_fields = false;
};

}  // namespace troupe
