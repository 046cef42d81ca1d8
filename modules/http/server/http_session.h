// Reads the header Troupe-Session, by which a client lets shards drop the answers that it has got
// (docs/channels.md C25):
//
//   Troupe-Session: NAME NUMBER OLDEST
//
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "kj/exception.h"
#include "troupe/actors/calls/session_call.h"
#include "troupe/http/server/http_message.h"

namespace troupe {

// Returns nothing if `value` is malformed.
std::optional<SessionCall> ParseSessionHeader(std::string_view value);

// Adds the request's session, if it names one, to the options of its call, or returns what is
// wrong with it. `format_level` is the cluster's.
std::optional<HttpReply> ReadSession(const HttpRequest& request, uint32_t format_level,
                                     SendOptions& options);

// Takes the error of a call that has a session. Returns the status 409 if the session has ended
// that call, or has given its number to another one.
std::optional<HttpReply> SessionConflictOf(const kj::Exception& error);

}  // namespace troupe
