// OutsideRequest: what a method's journal must know about a request to a service outside the
// cluster (docs/channels.md R5). For modules: see ActorContext::Request().
#pragma once

#include <string>

#include "troupe/rpc/payload.h"

namespace troupe {

struct OutsideRequest {
  // Such as "POST https://pay.example/charges". Requests are counted for each target, and operators
  // see it, so it must have no secrets.
  std::string target;
  Payload content;  // What a replay must send again unchanged. Only its checksum is stored.
  bool has_effect = true;
};

// A payload that has nothing but bytes, for the content and the answer of a request. The result of
// UnpackBytes() borrows from `packed`.
Payload PackBytes(std::string_view bytes);
std::string_view UnpackBytes(const Payload& packed);

}  // namespace troupe
