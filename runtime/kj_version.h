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

#else

using OwnPromiseNode = kj::Own<kj::_::PromiseNode>;

class FrameNode : public kj::_::PromiseNode {
 public:
  virtual void destroy() = 0;
};

using FrameEvent = kj::_::Event;

#endif

// Destroys an object by its destroy(). KJ passes the address of the whole object, so FrameNode must
// be its first base.
inline constexpr struct NodeDisposer final : kj::Disposer {
  void disposeImpl(void* node) const override { static_cast<FrameNode*>(node)->destroy(); }
} kNodeDisposer;

inline OwnPromiseNode OwnNode(FrameNode& node) {
#if CAPNP_VERSION >= 1000000
  return OwnPromiseNode(&node);
#else
  return OwnPromiseNode(&node, kNodeDisposer);
#endif
}

}  // namespace troupe::internal
