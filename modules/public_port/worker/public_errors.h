// Errors as the public may read them.
#pragma once

#include "troupe/http/server/http_message.h"
#include "troupe/public_port/limits/public_limits.h"
#include "troupe/runtime/host.h"

namespace troupe {

// The one answer for all that does not exist or is not public.
HttpReply NotPublic();
HttpReply NotReady();
HttpReply ProblemOf(const PublicLimits::Refusal& refusal);
// For an error of PublicUsers, whose words are meant for users.
HttpReply RefusalByRules(const kj::Exception& error);

// Returns a reply of ProblemOf() or ProblemOfCall() without the words of its error, which may name
// nodes, other actors and code. These go to the log. An error that the method declares stays.
HttpReply ForPublic(Host& host, HttpReply reply);

}  // namespace troupe
