#pragma once

#include "counter.troupe.h"

class CounterActor final : public Counter::Actor {
  Task<uint64_t> Add(uint64_t by) override { co_return state_.value += by; }
  Task<uint64_t> Value() const override { co_return state_.value; }
};
