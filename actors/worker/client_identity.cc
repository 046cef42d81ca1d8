#include "troupe/actors/worker/client_identity.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/call_routes.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/calls/session_call.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/status.h"

namespace troupe {

ClientIdentity::ClientIdentity(const std::string& certificate, const Registry& registry)
    : certificate_(certificate),
      authorizer_(AuthorizerOf(registry)),
      methods_(&registry.framework_methods()) {
  if (!certificate.empty()) {
    known_ = unknown_ = {{kCertificate, certificate}};
  } else if (authorizer_ != nullptr) {
    unknown_ = {{kAnonymous, "true"}};
  }
}

CallMetadata ClientIdentity::Complete(const CallMetadata& sent) const {
  CallMetadata out = sent;
  for (const auto& [key, value] : sent.entries()) {
    if (key.starts_with(kReservedMetadata)) out = out.With(key, "");
  }
  return out.And(out.Find(kAuthorization).empty() ? unknown_ : known_);
}

std::optional<kj::Exception> ClientIdentity::Adopt(CallHeader& header, const Payload& params,
                                                   const ClusterState* map) {
  if (const std::string why = WhyNot(header, params); !why.empty()) {
    return Failed(
        absl::StrCat("a client's call to ", NameOf(header.actor, map), " was refused: ", why));
  }
  header.by_actor = false;
  header.chain.clear();  // No actor waits for a client's call.
  if (auto why = WhyNotCallable(header, params, map)) return why;
  auto& id = std::get<ClientCall>(header.id);
  // An idempotency key and its session must stay the same across clients, so they are not hashed
  // here. The shard binds them to the principal instead. Pools have no shard.
  const bool has_key = id.sequence == kChosenId && !IsPoolKey(header.actor.key);
  Id128& sender = header.sending.sender;
  if (!has_key || sender.hi != kSessionSender) sender = Bind(sender);
  if (!has_key) id.client = Bind(id.client);
  if (header.metadata.empty() && unknown_.empty()) return std::nullopt;
  // Compares the addresses, because equal metadata of one link shares its storage (LastMetadata).
  if (!completed_ || &completed_->first.entries() != &header.metadata.entries()) {
    const auto complete = [&] { completed_ = {header.metadata, Complete(header.metadata)}; };
    KJ_IF_MAYBE (e, kj::runCatchingExceptions(complete)) return *e;
  }
  header.metadata = completed_->second;
  return std::nullopt;
}

// Hashes the client's id with its certificate, so that a client cannot pose as a node or as a
// client with another certificate.
Id128 ClientIdentity::Bind(const Id128& id) {
  if (!bound_ || bound_->first != id) bound_.emplace(id, DerivedId(id, {0, certificate_}, 0, 0, 0));
  return bound_->second;
}

std::string ClientIdentity::WhyNoOperator() const {
  return WhyNotFor(authorizer_, certificate_, {Right::Kind::kOperator});
}

std::string ClientIdentity::WhyNot(const CallHeader& header, const Payload& params) const {
  if (std::holds_alternative<ActorCall>(header.id)) {
    return "it carries the id of an actor's call; only nodes send those, and a client gives its "
           "calls ids of its own";
  }
  if (header.interface_id != kActivationInterface || HasFlag(header, kForClients)) return "";
  if (TableOf(header) == 0) {
    using enum FrameworkMethod::Flags;
    if (params.size_bytes() > kCallBytesMax && !methods_->Is(header.method_id, kLargeParams)) {
      return absl::StrCat("its parameters are ", params.size_bytes(), " bytes; at most ",
                          kCallBytesMax, " can be sent");
    }
    // An unknown method cannot run here. Still, leave the refusal to the shard, because another
    // node may be its primary, and may have the module.
    const FrameworkMethod* method = methods_->Find(header.method_id);
    if (method == nullptr || method->Is(kOpenToClients)) return "";
    if (method->Is(kOpenToOperators)) return WhyNoOperator();
  }
  return absl::StrCat("only actors send calls of the framework's method ", header.method_id);
}

}  // namespace troupe
