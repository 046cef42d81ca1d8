// The actor of a user's project.
#pragma once

#include "ticket.troupe.h"

class CounterActor final : public shop::Counter::Actor {
  Task<uint64_t> Draw() override { co_return ++state_.last; }
};
