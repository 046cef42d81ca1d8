// ClientIdentity: what a node knows about a client, and what the client may send.
//
// Immutable after construction. A node adds what it knows about the client to the metadata of the
// client's calls, where interceptors find it (credentials.h). Only nodes may set metadata whose
// keys begin with kReservedMetadata, so a node removes such entries from what clients send.
#pragma once

#include <functional>
#include <string>

#include "troupe/actors/call_metadata.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/registry.h"

namespace troupe {

// Returns the reason why the client with this certificate may not run operator commands, or an
// empty string if it may run them. The function is null if every client may run them.
using WhyNoOperator = std::function<std::string(const std::string& certificate)>;

class ClientIdentity {
 public:
  // `certificate` is the common name in the client's certificate, or empty.
  ClientIdentity(const std::string& certificate, const Registry& registry);
  ClientIdentity() = default;

  // Returns the metadata for a call that this client has sent with the metadata `sent`. Throws
  // FAILED if the entries that the node adds make the metadata too large.
  CallMetadata Complete(const CallMetadata& sent) const;

  // Returns the reason why the client may not make this call, or an empty string. The call's id
  // must be one that this client may use. Some of troupe's own methods are only for nodes or
  // operators. Who may call the methods of actors is decided later, by interceptors.
  std::string WhyNot(const CallHeader& header, const WhyNoOperator& why_no_operator) const;

 private:
  std::string certificate_;
  CallMetadata known_;    // What the node adds to the client's calls that have a token.
  CallMetadata unknown_;  // What the node adds to the client's calls without a token.
};

}  // namespace troupe
