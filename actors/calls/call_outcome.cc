#include "troupe/actors/calls/call_outcome.h"

namespace troupe {

CallOutcome::CallOutcome(kj::Exception error) : other_(new Other(kj::mv(error))) {}

CallOutcome::CallOutcome(Moved moved) : other_(new Other(std::move(moved))) {}

[[gnu::noinline]] void CallOutcome::Delete::operator()(Other* other) const { delete other; }

}  // namespace troupe
