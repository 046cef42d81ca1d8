// CallFaults: faults that a test has planned for future calls.
//
// Each fault strikes one call: the next call to a certain actor, or to one method of that actor.
// Faults for one actor happen in the order in which they were added. Not thread-safe.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe::testing {

struct CallFault {
  enum class Kind : uint8_t { kFails, kWaits, kLosesAnswer, kKillsNode } kind;
  std::string error = {};  // For kFails: the error that the caller gets.
  // For kWaits: how long the call waits before its method begins. For kKillsNode: how long the
  // method runs before the node is killed.
  absl::Duration after = absl::ZeroDuration();
};

class CallFaults {
 public:
  // `method` is the method's name in the schema, or empty for any method.
  void Add(ActorId actor, std::string method, CallFault fault) {
    waiting_.push_back({std::move(actor), std::move(method), std::move(fault)});
  }
  std::optional<CallFault> Take(const ActorId& actor, const std::string& method);

  struct Waiting {
    ActorId actor;
    std::string method;
    CallFault fault;
  };
  const std::list<Waiting>& waiting() const { return waiting_; }

 private:
  std::list<Waiting> waiting_;
};

}  // namespace troupe::testing
