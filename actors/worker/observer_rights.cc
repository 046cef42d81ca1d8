#include "troupe/actors/worker/observer_rights.h"

#include <algorithm>
#include <string>

#include "capnp/serialize.h"
#include "troupe/actors/calls/observer_tokens.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/type_table.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Returns null if the call does not say, as that of a child outside of any turn.
const ActorId* CallingActorOf(const CallHeader& call) {
  if (const auto* by = std::get_if<ActorCall>(&call.id)) return &by->caller;
  return call.chain.empty() ? nullptr : &call.chain.back().actor;
}

// Returns the refusal unless the client may call some method of `actor`. If that is null, any actor
// of the cluster will do.
std::optional<kj::Exception> WhyNoMethodOf(const ActorId* actor, const CallMetadata& client,
                                           const Authorizer& authorizer, const Registry& registry,
                                           const ClusterState& map) {
  std::optional<kj::Exception> last_refusal;
  const auto has = [&](const Right& right) {
    auto why = authorizer.WhyNot(client, right);
    if (!why) return true;
    last_refusal.emplace(*std::move(why));
    return false;
  };
  for (const HostedType& hosted : map.types) {
    Right right{Right::Kind::kType, hosted.id, hosted.name};
    if ((actor != nullptr && hosted.id != actor->type) || !has(right)) continue;
    const ActorType* const type = registry.Find(hosted.id);
    if (actor == nullptr || type == nullptr) return std::nullopt;
    right.kind = Right::Kind::kMethod;
    if (!IsPoolKey(actor->key)) right.key = actor->key;
    for (const auto& [id, method] : type->methods) {
      right.method = method.name;
      if (has(right)) return std::nullopt;
    }
  }
  return last_refusal;
}

}  // namespace

ObserverRights::ObserverRights(const ClientIdentity& client,
                               kj::ArrayPtr<const capnp::word> tokens) {
  KJ_REQUIRE(tokens.asBytes().size() <= 2 * kObserverTokenBytesMax, "the tokens are too large");
  if (tokens.size() > 0) {
    capnp::FlatArrayMessageReader message(tokens);
    const auto list = message.getRoot<capnp::AnyPointer>().getAs<capnp::List<capnp::Data>>();
    KJ_REQUIRE(list.size() <= kObserverTokensMax, "there are too many tokens");
    size_t bytes = 0;  // Several entries may point at the same bytes.
    for (const auto token : list) {
      bytes += token.size();
      if (bytes > kObserverTokenBytesMax) Throw(Failed("the tokens are too large"));
      const std::string text(token.asChars().begin(), token.size());
      credentials_.push_back(client.Complete(CallMetadata().With(kAuthorization, text)));
    }
  }
  credentials_.push_back(client.Complete({}));
}

std::optional<kj::Exception> ObserverRights::WhyNot(const CallHeader& call,
                                                    const Authorizer& authorizer,
                                                    const Registry& registry,
                                                    const ClusterState& map) {
  // A client that calls an observer sends only its own data, and has been judged itself.
  if (!call.by_actor && !std::holds_alternative<ActorCall>(call.id)) return std::nullopt;
  std::optional<kj::Exception> first_refusal;
  for (auto one = credentials_.begin(); one != credentials_.end(); ++one) {
    auto why = WhyNoMethodOf(CallingActorOf(call), *one, authorizer, registry, map);
    if (!why) {
      std::iter_swap(one, credentials_.begin());
      return std::nullopt;
    }
    if (!first_refusal) first_refusal.emplace(*std::move(why));
  }
  return first_refusal;
}

}  // namespace troupe
