// RouterSurroundings: the functions that a Router needs from the worker or client that owns it.
//
// Called on the Router's event loop.
#pragma once

#include <cstdint>
#include <string>

#include "troupe/actors/calls/call.h"

namespace troupe {

class RouterSurroundings {
 public:
  // Takes a call that must not go to another node. Runs the call if its target is in this process.
  // If the target is an observer (an object in a client), a node sends the call to the observer's
  // client.
  virtual void DispatchHere(kj::Own<InboundCall> call) = 0;
  // Returns true if this process is a client and has this observer.
  virtual bool HasObserver(const ActorId&) const { return false; }
  // Asks for a map that is newer than version `than`. Called if another node has a newer map, or if
  // calls cannot be sent with the present map.
  virtual void NeedNewerMap(uint64_t than) = 0;
  // For error texts: says why nodes cannot be reached, as "; node: reason" for each.
  virtual std::string Troubles() const { return {}; }
  // For error texts: says why the given node cannot be reached, as ": reason". Empty if not known.
  virtual std::string TroubleWith(const std::string&) const { return {}; }

 protected:
  ~RouterSurroundings() = default;
};

}  // namespace troupe
