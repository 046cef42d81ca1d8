// UnknownTicket(): the refusal of a ticket (names/ticket_key.h) that is made up or revoked. There
// is only this one, so that a caller without rights cannot tell whether the actor exists.
#pragma once

#include <string>

#include "troupe/rpc/status.h"

namespace troupe {

inline kj::Exception UnknownTicket(const std::string& actor) {
  return Failed("not allowed: the ref to " + actor + " is not valid, or has been revoked",
                ErrorCode::kNotAllowed);
}

}  // namespace troupe
