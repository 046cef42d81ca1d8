// ClientIdentity: what a node knows about a client, and what the client may send.
//
// Not thread-safe. A node adds what it knows about the client to the metadata of the
// client's calls, where the Authorizer finds it (credentials.h). Only nodes may set metadata whose
// keys begin with kReservedMetadata, so a node removes such entries from what clients send.
#pragma once

#include <optional>
#include <string>

#include "troupe/actors/authorizer.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/registry.h"

namespace troupe {

class ClientIdentity {
 public:
  // `certificate` is the common name in the client's certificate, or empty. `registry` must outlive
  // this object.
  ClientIdentity(const std::string& certificate, const Registry& registry);
  ClientIdentity() = default;

  // Returns the metadata for a call that this client has sent with the metadata `sent`. Throws
  // FAILED if the entries that the node adds make the metadata too large.
  CallMetadata Complete(const CallMetadata& sent) const;

  // Overwrites the parts of a client's call header that a client could forge, such as its ids and
  // credentials. Returns the refusal if no client may send such a call, or if only an operator may
  // and this client is none. CallRights later checks all other rights.
  std::optional<kj::Exception> Adopt(CallHeader& header, const Payload& params,
                                     const ClusterState* map);

  std::string WhyNoOperator() const;  // Empty if the client has an operator's rights now.

 private:
  std::string WhyNot(const CallHeader& header, const Payload& params) const;
  Id128 Bind(const Id128& id);

  std::string certificate_;
  const Authorizer* authorizer_ = nullptr;
  const FrameworkMethods* methods_ = nullptr;
  std::optional<std::pair<Id128, Id128>> bound_;  // The last argument and result of Bind().
  // The argument and result of Adopt()'s last Complete(), which later calls share.
  std::optional<std::pair<CallMetadata, CallMetadata>> completed_;
  CallMetadata known_;    // What the node adds to the client's calls that have a token.
  CallMetadata unknown_;  // What the node adds to the client's calls without a token.
};

}  // namespace troupe
