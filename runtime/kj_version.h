// Hides the differences between Cap'n Proto 0.x and 1.x in the parts of KJ that troupe extends. No
// other file of runtime/ depends on the version of Cap'n Proto.
#pragma once

#include "capnp/common.h"
#include "kj/async.h"
#include "kj/memory.h"

namespace troupe::internal {

#if CAPNP_VERSION >= 1000000

using kj::_::OwnPromiseNode;

// KJ destroys a promise node of this type by calling the node's destroy().
using FrameNode = kj::_::PromiseNode;

class FrameEvent : public kj::_::Event {
 public:
  FrameEvent() : Event(kj::SourceLocation()) {}
};

inline OwnPromiseNode OwnNode(FrameNode& node, const kj::Disposer&) {
  return OwnPromiseNode(&node);
}

#else

using OwnPromiseNode = kj::Own<kj::_::PromiseNode>;

class FrameNode : public kj::_::PromiseNode {
 public:
  virtual void destroy() = 0;
};

using FrameEvent = kj::_::Event;

// Returns an owner of `node`. `disposer` must destroy the node by calling the node's destroy().
inline OwnPromiseNode OwnNode(FrameNode& node, const kj::Disposer& disposer) {
  return OwnPromiseNode(&node, disposer);
}

#endif

}  // namespace troupe::internal
