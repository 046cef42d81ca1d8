// CallRights: finds the right that a call needs, and asks the Authorizer for it.
//
// Immutable. The node that is to run a call judges it, because only a host of the actor's type
// knows the names of its methods. The credentials in the call can be trusted, because
// ClientIdentity has already replaced all that a client could forge.
#pragma once

#include <optional>

#include "troupe/actors/authorizer.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/registry.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class CallRights {
 public:
  explicit CallRights(const Registry& registry)
      : registry_(registry), authorizer_(AuthorizerOf(registry)) {}

  const Authorizer* authorizer() const { return authorizer_; }  // Null if every call is allowed.

  // Returns the refusal if the caller lacks the right. Otherwise adds to the call's metadata what
  // the actor needs to know, such as the caller's storage quota.
  std::optional<kj::Exception> Admit(CallHeader& call, const ClusterState& map) const;
  // Returns the refusal unless the caller may see the schema of this type.
  std::optional<kj::Exception> WhyNotKnow(const CallMetadata& caller, uint64_t type,
                                          const ClusterState& map) const;

 private:
  std::optional<kj::Exception> AdmitOfClient(CallHeader& call, const ClusterState& map) const;
  std::optional<kj::Exception> AdmitRelayed(CallHeader& call, const ClusterState& map) const;
  std::optional<kj::Exception> WhyNot(const CallMetadata& caller, const CallHeader& call,
                                      const ClusterState& map) const;
  std::optional<kj::Exception> WhyNotOwn(const CallHeader& call, Right right) const;
  std::string_view NameOfType(uint64_t type, const ClusterState& map) const;

  const Registry& registry_;
  const Authorizer* const authorizer_;
};

}  // namespace troupe
