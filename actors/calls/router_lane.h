// Router::Lane: the open calls of one caller to one actor. Router::Outgoing: one of these calls.
//
// Internal to actors/calls/router*.cc.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "troupe/actors/calls/router.h"

namespace troupe {

inline constexpr size_t kLaneWindow = 256;  // Calls in flight per lane. Further calls wait.

// The open calls of one caller to one actor: the calls in flight, and the calls that wait to be
// sent.
//
// A stalled lane sends nothing while any of its calls is in flight. When no call is in flight any
// more, GoOn() lets the lane send again. If no call can be sent at that time, for example because
// the shard has no primary, the lane is put into Router::stalled_, and the Router tries again after
// a pause. A lane without calls is never stalled.
class Router::Lane : public Recycled {
 public:
  Lane(uint64_t number, bool to_observer) : number(number), to_observer(to_observer) {}
  bool idle() const { return in_flight == 0 && waiting.empty(); }

  const uint64_t number;
  const bool to_observer;
  size_t in_flight = 0;
  std::vector<uint64_t, Recycler<uint64_t>>
      sent;  // The numbers of the calls in flight, and of some that have ended.
  // If true, the lane sends no calls until all calls in flight have ended. Then it sends the
  // unanswered calls again.
  bool stalled = false;
  std::optional<absl::Time> rests_until;  // An overloaded worker has asked for this pause.
  bool pumping = false;  // True while Pump() runs for this lane. Prevents a recursive Pump().
  Place place = Place::kNowhere;
  std::string node;
  RecycledMap<uint64_t, kj::Own<Outgoing>> waiting;  // In the order in which the calls were made.
};

struct Router::Outgoing : Recycled {
  Outgoing(uint64_t serial, Lane& lane, CallHeader&& header, Payload params, absl::Time deadline)
      : serial(serial),
        lane(&lane),
        header(std::move(header)),
        params(std::move(params)),
        deadline(deadline) {}

  uint64_t serial = 0;
  uint64_t number = 0;  // Changes each time the call is sent. 0: the call is not in flight.
  Lane* lane = nullptr;
  std::string node = {};  // The node to which the call was sent. Empty: this node.
  Boot boot = 0;          // The boot number of `node`, which identifies its process.
  CallHeader header;
  Payload params;
  absl::Time started = {};
  absl::Time deadline;
  kj::Own<kj::PromiseFulfiller<Payload>> fulfiller = {};
  std::optional<ShardId> shard = std::nullopt;  // To which it was sent.
  uint64_t lineage = 0;                         // Of that shard.
  bool may_have_run = false;                    // A sending has got no answer.
  int attempts = 0;
  std::string trouble = {};  // For error texts: why the call is not answered yet.
};

}  // namespace troupe
