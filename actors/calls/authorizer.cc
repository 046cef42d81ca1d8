#include "troupe/actors/authorizer.h"

#include "troupe/actors/credentials.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/fail.h"

namespace troupe {

const Authorizer* AuthorizerOf(const Registry& registry) {
  for (const auto& module : registry.modules()) {
    const auto* authorizer = dynamic_cast<const Authorizer*>(module.get());
    if (authorizer != nullptr && authorizer->version() != 0) return authorizer;
  }
  return nullptr;
}

std::string WhyNotFor(const Authorizer* authorizer, std::string_view certificate,
                      const Right& right) {
  if (authorizer == nullptr) return "";
  const auto why = authorizer->WhyNot(CallMetadata().With(kCertificate, certificate), right);
  return why ? Words(*why) : "";
}

}  // namespace troupe
