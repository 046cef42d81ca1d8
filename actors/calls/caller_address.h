// The address from which a user of a public port calls.
//
// The port adds it to the metadata of each call, and nodes strip it from the calls of clients, like
// all reserved entries (credentials.h). It is no credential: a phone changes its address, and its
// retry must still count as the same call.
#pragma once

namespace troupe {

// The value is an IPv4 address, or an IPv6 network such as "2001:db8::/64".
inline constexpr char kCallerAddress[] = "troupe-address";

}  // namespace troupe
