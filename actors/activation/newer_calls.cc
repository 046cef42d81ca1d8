#include "troupe/actors/activation/newer_calls.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/known_fields.h"

namespace troupe {
namespace {

std::string SeekProgramWith(ActorSelf& self, uint64_t type, const std::string& what,
                            const std::string& unknown) {
  std::string why = absl::StrCat(what, " have ", unknown, " that the program on node ",
                                 self.worker.node(), " lacks");
  if (const auto held_back = self.worker.retry_warnings().Admit(self.Now())) {
    self.host.log().Warning("a call needs a newer program",
                            {{"actor", self.Name()}, {"why", why}, {"not_logged", *held_back}});
  }
  self.shard.SeekNewerProgram(type);
  return why;
}

}  // namespace

bool IsOutdated(const ActorSelf& self, uint64_t type) {
  return self.worker.outdated_types.Has(type, self.worker.node(), self.worker.map());
}

std::string HoldNewerResults(ActorSelf& self, const CalledMethod& called, const Payload& results) {
  if (!IsOutdated(self, called.type) || self.type.options.drop_unknown_fields) return "";
  const ActorType* const type = self.worker.registry().Find(called.type);
  const MethodInfo* const method =
      type == nullptr ? nullptr : type->FindMethod(called.interface_id, called.method_id);
  if (method == nullptr || method->results == nullptr) return "";
  const auto unknown = method->results->FindUnknown(results);
  if (!unknown) return "";
  return SeekProgramWith(self, called.type, "the results of " + method->name, *unknown);
}

std::string HoldNewerParams(ActorSelf& self, const MethodInfo& method, const Payload& params) {
  if (method.params == nullptr) return "";
  const auto unknown = method.params->FindUnknown(params);
  if (!unknown || self.type.options.drop_unknown_fields) return "";
  return SeekProgramWith(self, self.type.id, "the parameters of " + method.name, *unknown);
}

}  // namespace troupe
