#include "troupe/actors/activation/actor_self.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/rpc/status.h"

namespace troupe {

std::string ActorSelf::Name() const { return absl::StrCat(type.name, "/", id.key); }

const MethodInfo& ActorSelf::InfoOf(const InboundCall& call) const {
  static const MethodInfo kOfAPart{"a call of a module"};
  if (call.method != nullptr) return *call.method;
  if (call.header().interface_id == kActivationInterface) return kOfAPart;
  return type.methods.at({call.header().interface_id, call.header().method_id});
}

bool ActorSelf::IsRead(const InboundCall& call) const {
  return call.header().claim == nullptr && InfoOf(call).read_only;
}

std::string ActorSelf::Describe(const InboundCall& call) const {
  const DeepPart* part = parts == nullptr ? nullptr : parts->FindDeep(TableOf(call.header()));
  return absl::StrCat(part != nullptr ? part->NameOfCalls() : InfoOf(call).name, " on ", Name());
}

const ChainLink* ActorSelf::OwnLink(const InboundCall& call) const {
  const auto& chain = call.header().chain;
  const auto found = std::find_if(chain.rbegin(), chain.rend(),
                                  [this](const ChainLink& link) { return link.actor == id; });
  return found == chain.rend() ? nullptr : &*found;
}

void ActorSelf::OnBug(kj::Exception&& exception) const {
  host.log().Error("turn bookkeeping failed", {{"error", Words(exception)}});
}

}  // namespace troupe
