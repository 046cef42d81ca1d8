// OutsideRequest: what a method's journal must know about a request to a service outside the
// cluster (docs/channels.md C15). For modules: see ActorContext::Request().
#pragma once

#include <string>

#include "troupe/rpc/payload.h"

namespace troupe {

struct OutsideRequest {
  std::string target;  // Such as a URL. Requests are counted for each target.
  Payload content;     // A repeated request is sent again if this differs. It is not stored.
  bool has_effect = true;
  // Returns true for an answer that counts as a temporary error. May be null.
  bool (*says_try_later)(const Payload& answer) = nullptr;
};

}  // namespace troupe
