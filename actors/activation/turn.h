// Activation::Turn: the running turn of an activation, with the method or other work that it runs.
// Its base has the data that other parts need.
#pragma once

#include <optional>
#include <string>

#include "troupe/actors/activation/activation.h"
#include "troupe/actors/activation/actor_timers.h"

namespace troupe {

struct Activation::Turn : KeptState::OpenTurn, Recycled {
  using OpenTurn::OpenTurn;

  // Used in turns that run a call. `call` is null in other turns, and when the method has ended.
  kj::Own<InboundCall> call;
  kj::Own<MethodContext> context;

  // Used in turns that no call has started, such as the turn of a timer.
  kj::Function<kj::Promise<void>()> work;
  kj::Own<ActorTimer::Entry> timer;

  uint32_t frees_bytes = 0;  // By ending its letter, if its call is one.
  // The encoded state before the turn. If it is not set, KeptState::state is that state.
  std::optional<std::string> state_before;
  absl::Time seen = absl::InfiniteFuture();  // When Look(), the regular check, first saw the turn.
  bool waits = false;  // True if `running` is set. A method that never waits needs no promise.
  Continuation running = {};
  kj::Maybe<kj::Exception> failure;  // Of its code, while the turn waits for its effects.
  kj::Own<void> counted;             // Among the worker's WaitingRuns.
  bool dropped = false;              // An operator or an erasure has ended it.
  bool is_replay = false;
};

// A run whose execution a failover has cut short. No other run begins before it.
struct Activation::CutTurn {
  kj::Own<InboundCall> call;         // Null for the turn of a part.
  std::shared_ptr<Journal> journal;  // Null if it has no steps.
  absl::Time seen = absl::InfiniteFuture();
  bool is_retried = false;  // An operator wants it to run, although it has crashed a node.

  bool has_effects() const { return journal != nullptr && journal->has_effects(); }
};

}  // namespace troupe
