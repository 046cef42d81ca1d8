// ObserverPlace: the part of a client that receives the calls to one observer. Each Observer
// (observer.h) owns one.
//
// Used on the client's event loop.
#pragma once

#include "troupe/actors/names/actor_id.h"

namespace troupe {

class ObserverPlace {
 public:
  virtual ~ObserverPlace() noexcept(false) = default;
  virtual const ActorId& name() const = 0;
  // Destroys the observer's object. If a method of the object is running, the method is cancelled,
  // and the object is destroyed in the next iteration of the event loop. Waiting and later calls to
  // the observer fail with DISCONNECTED.
  virtual void End() = 0;
};

}  // namespace troupe
