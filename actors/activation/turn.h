// Activation::Turn: the running turn of an activation, with the method or other work that it runs.
// Its base has the data that other parts need.
#pragma once

#include <optional>
#include <string>

#include "troupe/actors/activation/activation.h"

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
};

// What the answer to a call depends on, once its turn is gone.
struct Activation::ClosedTurn {
  std::optional<Id128> run = std::nullopt;  // If it has a journal.
  bool has_called = false;
  bool traceless = true;
};

}  // namespace troupe
