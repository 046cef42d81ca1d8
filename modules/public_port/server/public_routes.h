// The paths that the public port serves. docs/security.md has a row for each.
#pragma once

#include "troupe/http/server/http_routes.h"

namespace troupe {

enum class PublicPath : uint8_t {
  kCall,
  kEvents,
  kPublish,
  kSocket,
  kOpenApi,
  kIdentity,
  kHealth,
  kReady,
  kPage
};

inline constexpr HttpRoute<PublicPath> kPublicRoutes[] = {
    {PublicPath::kCall, "GET, HEAD, POST", "/actors/TYPE/KEY/METHOD"},
    {PublicPath::kEvents, "GET, HEAD", "/topics/TYPE/NAME"},
    {PublicPath::kPublish, "POST", "/topics/TYPE/NAME/METHOD"},
    {PublicPath::kSocket, "GET", "/socket"},
    {PublicPath::kOpenApi, "GET, HEAD", "/openapi.json"},
    {PublicPath::kIdentity, "GET, HEAD", "/identity"},
    {PublicPath::kHealth, "GET, HEAD", "/health"},
    {PublicPath::kReady, "GET, HEAD", "/ready"},
    {PublicPath::kPage, "GET, HEAD", "/PATH"},
};

}  // namespace troupe
