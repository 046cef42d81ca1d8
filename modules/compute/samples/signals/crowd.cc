#include "crowd.h"

#include <sys/resource.h>

#include <csignal>
#include <iostream>
#include <random>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "sky.h"
#include "troupe/compute/volunteer.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe::samples {
namespace {

// Each volunteer pauses this long in each task. So the volunteers behave like many slow machines,
// although they all run on one machine.
constexpr absl::Duration kSlowVolunteer = absl::Milliseconds(100);

Peak SearchSlowly(TaskContext& task, uint32_t chunk) {
  task.Sleep(kSlowVolunteer);
  return SearchChunk(chunk);
}

// Returns the task function of a volunteer that reports a false result. Each such liar reports a
// different result, because liars with equal results could outvote the honest volunteers.
TaskFunction Lie(uint32_t liar) {
  return AsTaskFunction([liar](TaskContext& task, uint32_t) {
    task.Sleep(kSlowVolunteer);
    return Peak{1420, 900 + liar};
  });
}

Task<void> Stay(Machine& machine, ClientOptions client, TaskFunction search) {
  const Volunteer volunteer(machine, client, {{"search", search}}, {.threads = 1});
  while (true) co_await machine.control().timer().afterDelay(ToKj(absl::Hours(24)));
}

Task<void> ComeAndGo(Machine& machine, ClientOptions client, uint32_t seed) {
  std::minstd_rand random(seed + 1);
  const auto a_while = [&] {
    return machine.control().timer().afterDelay(ToKj(absl::Milliseconds(200 + random() % 1300)));
  };
  while (true) {
    auto working =
        Stay(machine, client, AsTaskFunction(SearchSlowly)).AsPromise().exclusiveJoin(a_while());
    co_await working;
    auto away = a_while();
    co_await away;
  }
}

void RunVolunteers(UvMachine& machine, const std::vector<std::string>& nodes) {
  auto all = machine.OnSignal({SIGINT, SIGTERM}).ignoreResult();
  const auto add = [&all](Task<void> one) { all = all.exclusiveJoin(std::move(one)); };
  const auto named = [&nodes](const char* kind, uint32_t i) {
    return ClientOptions{.nodes = nodes, .name = absl::StrCat(kind, "-", i)};
  };
  for (uint32_t i = 0; i < 10; ++i) add(Stay(machine, named("liar", i), Lie(i)));
  for (uint32_t i = 0; i < 30; ++i) add(ComeAndGo(machine, named("flaky", i), i));
  for (uint32_t i = 0; i < 60; ++i) {
    add(Stay(machine, named("honest", i), AsTaskFunction(SearchSlowly)));
  }
  all.wait(machine.wait_scope());
}

// The crowd needs more files and sockets than a login shell allows by default.
void AllowManyFiles() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
}

}  // namespace

int RunCrowd(int argc, char** argv) {
  bool crowd = false;
  std::string join;
  Flags flags;
  flags.Switch("crowd", crowd, "Runs 100 volunteers, of which 30 are flaky and 10 lie.");
  flags.Text("join", "HOST:PORT,...", join, "Addresses of nodes of the cluster.");
  if (const auto code = ReadCommandLine("troupe-signals", flags.Help(), flags, argc, argv)) {
    return *code;
  }
  AllowManyFiles();
  std::signal(SIGPIPE, SIG_IGN);
  try {
    RunVolunteers(*UvMachine::Create({.node = "crowd"}).value(), absl::StrSplit(join, ','));
  } catch (const troupe::Error& error) {
    std::cerr << "troupe-signals: " << error.what() << "\n";
    return 2;
  }
  return 0;
}

}  // namespace troupe::samples
