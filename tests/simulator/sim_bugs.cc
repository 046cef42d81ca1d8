#include "troupe/sim/sim_bugs.h"

#include "kj/debug.h"
#include "troupe/runtime/task.h"
#include "troupe/sim/sim_machine.h"

namespace troupe {

namespace {

UserCode RunningCode() {
  return UserCode::Current() ? UserCode::Current() : internal::CodeThatAwaitsThisEvent();
}

internal::SimHost& HostOf(const UserCode& code) {
  auto* host = code ? dynamic_cast<internal::SimHost*>(code.owner().host) : nullptr;
  KJ_REQUIRE(host != nullptr, "no actor's code is running on a simulated machine");
  return *host;
}

}  // namespace

void SimCrash(std::string_view cause) {
  const UserCode code = RunningCode();
  internal::SimProcess& process = HostOf(code).loop().process();
  if (!process.dead()) process.crash(code, cause);
}

kj::Promise<void> SimBlock(absl::Duration time) {
  const UserCode code = RunningCode();
  return HostOf(code).loop().Block(code, time);
}

}  // namespace troupe
