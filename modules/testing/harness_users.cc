// Harness: calls as a user. Nodes believe no client that names a user, so the name travels under
// another key, which an interceptor renames.
#include "troupe/actors/credentials.h"
#include "troupe/testing/harness.h"

namespace troupe::testing {
namespace {

std::string Disguised(const std::string& key) { return "harness-" + key; }

class UserAdmission final : public Interceptor {
  void Before(CallInfo& call) override {
    for (const char* key : {kUser, kUserClaims}) {
      const std::string value(call.metadata.Find(Disguised(key)));
      if (value.empty()) continue;
      call.received = call.metadata = call.metadata.With(Disguised(key), "").With(key, value);
    }
  }
};

}  // namespace

// Only on demand, because any interceptor turns direct calls off.
void Harness::AdmitUsers() {
  if (!std::exchange(admits_users_, true)) registry_.Intercept(std::make_shared<UserAdmission>());
}

CallOptions Harness::AsUser(std::string_view name, const Claims& claims) {
  AdmitUsers();
  CallOptions out;
  const CallMetadata user = MetadataOfUser(name, claims);
  for (const auto& [key, value] : user.entries())
    out.metadata = out.metadata.With(Disguised(key), value);
  return out;
}

}  // namespace troupe::testing
