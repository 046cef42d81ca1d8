// ParentSide: what the helper objects of an actor (child_objects.h) can ask of their parent, which
// is an actor or another child. Used on one event loop only. Outlives the ChildObjects object,
// through which the parent has started the helper objects.
#pragma once

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/turn_slice.h"
#include "troupe/actors/provided.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ParentSide {
 public:
  virtual Host& host() = 0;
  virtual TurnSlice& slice() = 0;
  virtual std::shared_ptr<const Provided> provided() const = 0;
  virtual std::string ParentName() const = 0;  // For example "Desk/main".
  virtual UserCode ChildCode() const = 0;      // Is blamed if a child crashes outside of a call.

  // Data of the parent's turn that calls a child now: the actors that wait for the turn, its
  // deadline and its metadata.
  struct Within {
    CallChain chain = {};
    absl::Time deadline = absl::InfiniteFuture();
    CallMetadata metadata = {};
  };
  virtual Within CallsWithin() const = 0;

  // Runs `work` in a later iteration of the event loop. So `work` may destroy an object whose code
  // is running now. Runs `work` at once if the parent itself is being destroyed.
  virtual void RunLater(kj::Function<void()> work) = 0;
  virtual ParentSide& root() { return *this; }  // The actor, which outlives children at any depth.

  // Sends a call from a child to an actor. The call does not belong to any turn of the parent.
  virtual kj::Promise<Payload> CallOut(CallHeader header, Payload params, absl::Time deadline) = 0;

 protected:
  ~ParentSide() = default;
};

}  // namespace troupe
