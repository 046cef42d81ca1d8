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
  if (!process.dead()) process.crash({cause, CrashBlame::kCertain, code});
}

void SimCrashInAllocator(Machine& machine, Host& thread) {
  internal::SimProcess& process = dynamic_cast<internal::SimMachine&>(machine).sim_process();
  if (process.dead()) return;
  std::vector<const RecentRuns*> loops = {&thread.recent_runs()};
  for (size_t i = 0; i < machine.worker_count(); ++i)
    loops.push_back(&machine.worker(i).recent_runs());
  process.crash(CrashFacts::OfUnknownCode("SIGABRT", UserCode::Current(), loops));
}

kj::Promise<void> SimBlock(absl::Duration time) {
  const UserCode code = RunningCode();
  return HostOf(code).loop().Block(code, time);
}

}  // namespace troupe
