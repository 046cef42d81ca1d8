#include "troupe/actors/shard/call_checks.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/rpc/status.h"

namespace troupe {

kj::Own<InboundCall> CallChecks::Unwrap(kj::Own<InboundCall> call) const {
  if (!HasFlag(call->header(), kWraps)) return call;
  const Module* module = worker_.registry().ModuleOf(TableOf(call->header()));
  if (module == nullptr) return call;  // The activation says that the module is missing.
  std::string why_later;
  call = module->Unwrap(kj::mv(call), worker_.map(), why_later);
  if (why_later.empty()) return call;
  call->Finish(Moved{worker_.map().version, std::move(why_later)});
  return {};
}

std::optional<CallOutcome> CallChecks::CheckMethod(const InboundCall& call,
                                                   const ActorType* type) const {
  const CallHeader& header = call.header();
  if (type == nullptr) {
    const std::string why = WhyNotHosted(header.actor, worker_.node(), worker_.map());
    // FAILED is final, so a one-way call does not wait for a host of a retired type.
    if (IsRetired(worker_.map(), header.actor.type)) return Failed(why);
    return RefusalOf(header.patience, Unimplemented(why));
  }
  const MethodInfo* const method = type->FindMethod(header.interface_id, header.method_id);
  if (method == nullptr) {
    if (header.interface_id == kActivationInterface) return std::nullopt;
    return RefusalOf(header.patience,
                     Unimplemented(absl::StrCat("actor type ", type->name, " has no interface ",
                                                absl::Hex(header.interface_id), " with a method ",
                                                header.method_id, "; is its schema older here?")));
  }
  call.method = method;
  if (!header.only_reads || method->read_only) return std::nullopt;
  const auto caller = header.chain.empty() ? "an actor" : worker_.NameOf(header.chain.back().actor);
  return Failed(absl::StrCat(caller, " has called ", method->name, " on ",
                             worker_.NameOf(header.actor), kWhereNoEffectIsAllowed));
}

}  // namespace troupe
