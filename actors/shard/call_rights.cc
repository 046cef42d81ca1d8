#include "troupe/actors/shard/call_rights.h"

#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/status.h"

namespace troupe {

std::optional<kj::Exception> CallRights::Admit(CallHeader& call, const ClusterState& map) const {
  if (authorizer_ == nullptr) return std::nullopt;
  if (call.by_actor || std::holds_alternative<ActorCall>(call.id))
    return IsRelayed(call.metadata) ? AdmitRelayed(call, map) : std::nullopt;
  try {
    auto why = AdmitOfClient(call, map);
    if (!why || call.patience != wire::Patience::MAY_HAVE_RUN) return why;
    return Failed(Words(*why) + "; if the call was allowed when it was first sent, it may have run",
                  ErrorCodeOf(*why));
  } catch (const kj::Exception& error) {  // The client has left no room in the metadata.
    return error;
  }
}

std::optional<kj::Exception> CallRights::AdmitOfClient(CallHeader& call,
                                                       const ClusterState& map) const {
  CallMetadata& caller = call.metadata;
  if (auto why = WhyNot(caller, call, map)) return why;
  if (const auto name = authorizer_->StorageQuotaOf(caller); !name.empty())
    caller = caller.With(kStorageQuota, name);
  if (const auto name = authorizer_->NameOf(caller); !name.empty())
    caller = caller.With(kPrincipalName, name);
  if (authorizer_->Relays(call.actor.type)) caller = caller.With(kPublishedByClient, "true");
  return std::nullopt;
}

// Judges a call that a relaying actor, such as a topic, makes on behalf of a client. The clients
// that have published and subscribed must both have the right to make this call themselves. Their
// credentials are then removed, so that the callee does not pass them on.
std::optional<kj::Exception> CallRights::AdmitRelayed(CallHeader& call,
                                                      const ClusterState& map) const {
  CallMetadata& sent = call.metadata;
  // No right is needed to call an observer, which has asked for its messages, or the relaying actor
  // itself, or a method of the framework.
  if (!IsObserverKey(call.actor.key) && !authorizer_->Relays(call.actor.type) &&
      call.interface_id != kActivationInterface) {
    for (const CallMetadata& client : {sent, SubscriberIn(sent)}) {
      if (client.Find(kPublishedByClient).empty()) continue;
      if (auto why = WhyNot(client, call, map)) return why;
    }
  }
  sent = sent.With(kPublishedByClient, "");
  for (const char* key : kCredentialKeys) sent = sent.With(OfSubscriber(key), "");
  return std::nullopt;
}

std::optional<kj::Exception> CallRights::WhyNot(const CallMetadata& caller, const CallHeader& call,
                                                const ClusterState& map) const {
  const ActorId& actor = call.actor;
  Right right{Right::Kind::kMethod, actor.type, NameOfType(actor.type, map)};
  if (!IsPoolKey(actor.key) && !IsObserverKey(actor.key)) right.key = actor.key;
  if (call.interface_id == kActivationInterface) return WhyNotOwn(call, right);
  const ActorType* type = registry_.Find(actor.type);
  if (const auto* method = type ? type->FindMethod(call.interface_id, call.method_id) : nullptr) {
    right.method = method->name;
  } else if (!IsObserverKey(actor.key)) {
    right.kind = Right::Kind::kType;  // This node lacks the method, so it cannot run.
  }
  if (auto why = authorizer_->WhyNot(caller, right)) {
    if (right.method.empty() || !WhyNotKnow(caller, actor.type, map)) return why;
    // The refusal names the method, which is a part of the schema. This caller may not see the
    // schema, so it gets a refusal without that name.
    right.kind = Right::Kind::kType;
    right.method = {};
    auto nameless = authorizer_->WhyNot(caller, right);
    return nameless ? nameless : why;
  }
  return call.claim == nullptr ? std::nullopt : WhyNotOwn(call, right);
}

// Judges a method of the framework, or the lock that a call with a claim takes.
std::optional<kj::Exception> CallRights::WhyNotOwn(const CallHeader& call, Right right) const {
  if (Credentials(call.metadata).empty()) return std::nullopt;  // Only a node has none.
  const FrameworkMethod* method =
      call.claim != nullptr ? nullptr : registry_.framework_methods().Find(call.method_id);
  if (method != nullptr && method->Is(FrameworkMethod::kTypeWide)) right.key.reset();
  std::string name(right.type_name);
  if (IsErase(call)) {
    right.method = name += ".$erase";
  } else if (method != nullptr && method->right != nullptr) {
    right.method = name.append(".").append(method->right);
  } else if (call.claim != nullptr || TableOf(call) != 0) {
    right.method = name += ".$lock";
  } else if (call.method_id == kSchemaMethod) {
    right.kind = Right::Kind::kType;
  } else if (method != nullptr && method->Is(FrameworkMethod::kShowsState)) {
    right.kind = Right::Kind::kState;
  } else {
    right.kind = Right::Kind::kOperator;  // Also for a method that this node does not know.
  }
  return authorizer_->WhyNot(call.metadata, right);
}

std::optional<kj::Exception> CallRights::WhyNotKnow(const CallMetadata& caller, uint64_t type,
                                                    const ClusterState& map) const {
  if (authorizer_ == nullptr) return std::nullopt;
  return authorizer_->WhyNot(caller, {Right::Kind::kType, type, NameOfType(type, map)});
}

std::string_view CallRights::NameOfType(uint64_t type, const ClusterState& map) const {
  if (const ActorType* own = registry_.Find(type)) return own->name;
  if (const HostedType* hosted = map.FindType(type)) return hosted->name;
  const auto known = registry_.languages().find(type);
  return known == registry_.languages().end() ? "an unknown type"
                                              : known->second.getShortDisplayName().cStr();
}

}  // namespace troupe
