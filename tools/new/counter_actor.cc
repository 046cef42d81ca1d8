#include "counter_actor.h"

using troupe::Task;

Task<uint64_t> CounterActor::Add(uint64_t by) {
  if (by == 0) throw troupe::Error("nothing to add");  // The caller gets it. Nothing changes.
  co_return state_.value += by;
}

Task<uint64_t> CounterActor::Value() const { co_return state_.value; }
