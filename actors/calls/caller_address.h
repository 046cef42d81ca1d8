// The address from which a user of a public port calls.
//
// The port adds it to the metadata of each call, and nodes strip it from the calls of clients, like
// all reserved entries (credentials.h). It is no credential: a phone changes its address, and its
// retry must still count as the same call.
#pragma once

#include <string_view>

#include "troupe/actors/call_metadata.h"
#include "troupe/actors/credentials.h"

namespace troupe {

// The value is an IPv4 address, or an IPv6 network such as "2001:db8::/64".
inline constexpr char kCallerAddress[] = "troupe-address";

// Returns the *owner* of a call, by which limits are shared: "user:NAME", or the address of an
// anonymous user. Returns an empty text if the call has not come through a public port.
inline std::string_view PublicOwnerOf(const CallMetadata& metadata) {
  const std::string_view user = metadata.Find(kUser);
  return user.starts_with("user:") ? user : metadata.Find(kCallerAddress);
}

}  // namespace troupe
