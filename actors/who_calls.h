// WhoCalls(): tells a method for whom it works.
//
//   const troupe::CallerInfo caller = troupe::WhoCalls(context());
//   if (caller.user != state_.owner && !caller.HasClaim("roles", "admin"))
//     throw troupe::Error("only the owner may do this");
//
// The nodes set this information themselves, so a client cannot forge it. It stays the same along a
// chain of calls and one-way calls, and is empty in turns that no call has started, such as timers.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "troupe/actors/actor.h"

namespace troupe {

// What is known about a user, such as {"roles", "admin"}. A list has one entry for each item.
using Claims = std::multimap<std::string, std::string, std::less<>>;

struct CallerInfo {
  bool is_public = false;  // The first call came through a public port.
  std::string user;  // The user of the public port. Empty for an anonymous user, who has no token.
  Claims claims;     // The claims of the user's token that the port passes on.
  // The address of that user, also behind a trusted proxy. It is an IPv4 address, or an IPv6
  // network such as "2001:db8::/64", because one machine may use all addresses of that. Many people
  // may share an address, so use it for limits and logs, and not for rights.
  std::string address;
  std::string certificate;  // The name in the certificate of a client of the cluster.
  // The name that the permissions of the cluster give to that client's token or certificate.
  std::string principal;
  // True if that user or client has made this very call, false if an actor has.
  bool is_direct = false;

  // Returns the first of `user`, `principal` and `certificate` that is not empty. It suits a record
  // of who has done something. For rights, compare one of the three, because their names may clash.
  const std::string& name() const;
  bool HasClaim(std::string_view name, std::string_view value) const;
};

CallerInfo WhoCalls(const CallMetadata& metadata);  // For interceptors. It never sets `is_direct`.
CallerInfo WhoCalls(const ActorContext& context);

// Returns the metadata with which a node calls for a user. Throws FAILED if it is too large.
CallMetadata MetadataOfUser(std::string_view name, const Claims& claims = {});

}  // namespace troupe
