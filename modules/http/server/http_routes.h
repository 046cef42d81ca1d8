// The paths that the cluster's port serves by HTTP. docs/security.md has a row for each.
//
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "troupe/http/server/http_message.h"

namespace troupe {

template <typename Id>
struct HttpRoute {
  Id id;
  const char* methods;  // Beside OPTIONS.
  const char* path;     // A part in capitals stands for any one part, and PATH for all the rest.
};

enum class HttpPath : uint8_t {
  kCall,
  kTypes,
  kList,
  kFind,
  kActor,
  kRepair,
  kWorkflows,
  kSchema,
  kOpenApi,
  kEvents,
  kPublish,
  kIdentity,
  kMetrics,
  kHealth,
  kReady
};

inline constexpr HttpRoute<HttpPath> kHttpRoutes[] = {
    {HttpPath::kCall, "GET, HEAD, POST", "/actors/TYPE/KEY/METHOD"},
    {HttpPath::kCall, "GET, HEAD, POST", "/webhooks/TYPE/KEY/METHOD"},
    {HttpPath::kTypes, "GET, HEAD", "/actors"},
    {HttpPath::kList, "GET, HEAD", "/actors/TYPE"},
    {HttpPath::kActor, "GET, HEAD, PATCH, DELETE", "/actors/TYPE/KEY"},
    {HttpPath::kFind, "GET, HEAD", "/indexes/TYPE/INDEX"},
    {HttpPath::kRepair, "GET, HEAD", "/runs"},
    {HttpPath::kRepair, "GET, HEAD", "/runs/WHICH"},
    {HttpPath::kRepair, "POST", "/runs/WHICH/ACTION"},
    {HttpPath::kRepair, "GET, HEAD", "/dead-letters"},
    {HttpPath::kRepair, "GET, HEAD", "/dead-letters/WHICH"},
    {HttpPath::kRepair, "POST", "/dead-letters/WHICH/ACTION"},
    {HttpPath::kWorkflows, "GET, HEAD", "/workflows"},
    {HttpPath::kSchema, "GET, HEAD", "/schemas/TYPE"},
    {HttpPath::kOpenApi, "GET, HEAD", "/openapi.json"},
    {HttpPath::kEvents, "GET, HEAD", "/topics/TYPE/NAME"},
    {HttpPath::kPublish, "POST", "/topics/TYPE/NAME/METHOD"},
    {HttpPath::kIdentity, "GET, HEAD", "/identity"},
    {HttpPath::kMetrics, "GET, HEAD", "/metrics"},
    {HttpPath::kHealth, "GET, HEAD", "/health"},
    {HttpPath::kReady, "GET, HEAD", "/ready"},
};

bool HasPath(const HttpRequest& request, std::string_view path);

// Returns the first route with the request's path, or null.
template <typename Id, size_t kCount>
const HttpRoute<Id>* FindRoute(const HttpRoute<Id> (&routes)[kCount], const HttpRequest& request) {
  for (const auto& route : routes) {
    if (HasPath(request, route.path)) return &route;
  }
  return nullptr;
}

std::optional<HttpReply> WhyNotMethod(const char* methods, const HttpRequest& request);

}  // namespace troupe
