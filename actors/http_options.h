// HttpOptions: settings of the HTTP interface of a node (docs/guide/http.md).
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "troupe/actors/call_metadata.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

struct HttpOptions {
  std::string cluster = "troupe";  // The cluster's name, for the dashboard and the API document.
  // Web sites whose scripts may send requests, such as "https://shop.example". "*" allows all.
  std::vector<std::string> origins = {};
  size_t body_bytes = 8 << 20;  // Largest body of one request.
  // Returns the reason why a caller with this metadata may not see the state of actors of this
  // type, or an empty string if it may. Null if everybody may. Not called if the function
  // why_no_operator in MembershipOptions is set: then only operators may see states. Must be
  // thread-safe.
  std::function<std::string(const CallMetadata& caller, const HostedType& type)> why_no_state =
      nullptr;
};

}  // namespace troupe
