#include "troupe/actors/activation/actor_self.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/channels/shard_channels.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/fail.h"

namespace troupe {

absl::Time ActorSelf::LastUse() const {
  const absl::Time now = ClusterClock::Of(host).Latest();
  return now - (used ? absl::ZeroDuration() : Now() - active_at);
}

bool ActorSelf::unfit() const { return parts != nullptr && !parts->unfit().empty(); }

Holder* ActorSelf::holder() const { return parts == nullptr ? nullptr : parts->holder(); }

std::optional<kj::Exception> ActorSelf::WhyQuarantined(const InboundCall& call) const {
  const Quarantine& quarantine = worker.quarantine();
  if (!quarantine.Concerns(id)) return std::nullopt;
  return quarantine.Refusal(Now(), CodeFor(call));
}

const char* ActorSelf::NameOfPartTurn(TableId part) const {
  return (parts == nullptr ? ActorPart::Names() : parts->NamesOf(part)).turn;
}

std::string ActorSelf::Name() const { return id.ToString(type.name); }

const MethodInfo& ActorSelf::FindMethod(const CallHeader& call) const {
  static const MethodInfo kOfAPart{"a call of a module"};
  if (call.interface_id == kActivationInterface) return kOfAPart;
  return type.methods.at({call.interface_id, call.method_id});
}

std::string ActorSelf::Describe(const InboundCall& call) const {
  const CallHeader& header = call.header();
  if (header.interface_id != kActivationInterface || call.method != nullptr)
    return absl::StrCat(InfoOf(call).name, " on ", Name());
  return absl::StrCat(worker.registry().framework_methods().NameOf(header.method_id), " on ",
                      Name());
}

void ActorSelf::KeepDeadLetter(DeadLetter dead) const {
  shard.channels().KeepDeadLetter(std::move(dead));
}

void ActorSelf::OnBug(kj::Exception&& exception) const {
  host.log().Error("turn bookkeeping failed", {{"error", Words(exception)}});
}

}  // namespace troupe
