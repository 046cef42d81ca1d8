// Decides whether a request may come from the web page that has sent it. http_origins.h explains
// the two attacks.
//
// No cookie proves a user here, so a foreign page can never act as its visitor. But it could use
// the rules for anonymous users at a port that only its visitor can reach.
//
// Pure.
#pragma once

#include <optional>

#include "troupe/http/server/http_message.h"
#include "troupe/public_port/limits/refusals.h"
#include "troupe/public_port/public_port.h"

namespace troupe {

// Whether the connection comes from one of PublicPortOptions::proxies.
enum class Via : uint8_t { kDirect, kProxy };

std::optional<Refusal> WhyNotHost(const PublicPortOptions& options, const HttpRequest& request,
                                  Via via);
std::optional<Refusal> WhyNotOrigin(const PublicPortOptions& options, const HttpRequest& request,
                                    Via via);

}  // namespace troupe
