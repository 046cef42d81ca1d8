// CounterActor: each key has its own counter. The methods of a counter run one at a time. Its
// state_ survives the death of a node.
#pragma once

#include "counter.troupe.h"

class CounterActor final : public Counter::Actor {
  Task<uint64_t> Add(uint64_t by) override;
  Task<uint64_t> Value() const override;
};
