#include "troupe/compute/program/task_main.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/compute/program/task_child.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/compute/volunteer.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/usable_cores.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

constexpr uint64_t kTaskThreadsMax = 1024;
constexpr char kTaskThreadsHelp[] = "How many tasks run at the same time.";

struct VolunteerCommand {
  std::string join;
  std::string name;
  std::string cluster = ClientOptions().cluster_name;
  std::string certs;
  std::string shared_dirs;
  uint64_t threads = 0;
};

int RefuseTaskFlags(const std::string& program, std::string_view complaint, int code) {
  std::cerr << program << ": " << complaint << std::endl;
  return code;
}

void VolunteerUntilSignal(UvMachine& machine, const VolunteerCommand& command,
                          const Functions& functions) {
  auto signalled = machine.OnSignal({SIGTERM, SIGINT});
  Volunteer volunteer(machine, {absl::StrSplit(command.join, ','), command.cluster, command.name},
                      functions.tasks, {command.threads, functions.worker.start_process});
  const Log& log = machine.control().log();
  log.Info("volunteering", {{"join", command.join}, {"threads", command.threads}});
  auto connected = volunteer.client()
                       .Connected(absl::Seconds(5))
                       .AsPromise()
                       .then([&log] { log.Info("connected"); })
                       .eagerlyEvaluate([&log](kj::Exception&& error) {
                         log.Warning("not connected yet", {{"reason", Words(error)}});
                       });
  signalled.wait(machine.wait_scope());
  volunteer.Leave().Wait(machine.wait_scope());
}

int RunVolunteer(const std::string& program, VolunteerCommand command, const Functions& functions) {
  if (command.join.empty()) {
    return RefuseTaskFlags(program, "--volunteer needs --join HOST:PORT", 2);
  }
  UvMachineOptions options{.node = command.name.empty() ? "volunteer" : command.name};
  if (!command.certs.empty()) {
    auto certificates = ReadCertificates(command.certs);
    if (!certificates.ok()) {
      return RefuseTaskFlags(program, std::string(certificates.status().message()), 2);
    }
    options.certificates = *std::move(certificates);
  }
  SetSharedDirs({absl::StrSplit(command.shared_dirs, ','), {command.certs}});
  std::signal(SIGPIPE, SIG_IGN);
  auto machine = UvMachine::Create(std::move(options));
  if (!machine.ok()) return RefuseTaskFlags(program, std::string(machine.status().message()), 1);
  if (command.name.empty()) {
    command.name = "volunteer-" + (*machine)->control().RandomId().ToString().substr(0, 8);
  }
  try {
    VolunteerUntilSignal(**machine, command, functions);
  } catch (const kj::Exception& error) {
    return RefuseTaskFlags(program, Words(error), 2);
  }
  return 0;
}

int ReadFlagsAndVolunteer(std::vector<char*>& arguments, const std::string& program,
                          const Functions& functions) {
  VolunteerCommand command;
  command.threads = functions.worker.threads;
  bool volunteer = false;
  Flags flags;
  flags.Switch("volunteer", volunteer, "Runs tasks for a cluster, without being a node.");
  flags.Text("join", "HOST:PORT,...", command.join, "Addresses of nodes of the cluster.");
  flags.Text("name", "NAME", command.name, "The name of this volunteer. Default: a random one.");
  flags.Number("threads", command.threads, {1, kTaskThreadsMax}, kTaskThreadsHelp);
  flags.Text("cluster", "NAME", command.cluster, "The name of the cluster.");
  flags.Text("certs", "DIR", command.certs, "A client's certificates, from `troupe certs`.");
  flags.Text("shared-dirs", "DIR,...", command.shared_dirs, "Where tasks may read files.");
  const std::string help =
      absl::StrCat("usage: ", program, " --volunteer --join HOST:PORT [FLAG]...\n\n", flags.Help());
  const auto code =
      ReadCommandLine(program, help, flags, static_cast<int>(arguments.size()), arguments.data());
  return code ? *code : RunVolunteer(program, std::move(command), functions);
}

absl::Status TakeTaskThreadsFlag(std::vector<char*>& arguments, size_t& threads) {
  uint64_t number = threads;
  Flags flags;
  flags.Number("task-threads", number, {1, kTaskThreadsMax}, kTaskThreadsHelp);
  std::vector<std::string> own;
  std::vector<char*> others;
  for (size_t i = 0; i < arguments.size();) {
    size_t count = std::min(flags.CountArguments(arguments[i]), arguments.size() - i);
    if (count == 0) others.push_back(arguments[i++]);
    for (; count > 0; --count) own.emplace_back(arguments[i++]);
  }
  arguments = std::move(others);
  const absl::Status status = flags.Read(own);
  threads = number;
  return status;
}

}  // namespace

std::optional<int> RunOnlyTasks(std::vector<char*>& arguments, Functions& functions) {
  if (const auto parent = TwinChannel::ToParent()) ServeAsTaskChild(*parent, functions.tasks);
  if (functions.worker.threads == 0) functions.worker.threads = UsableCores();
  if (functions.worker.start_process == nullptr) functions.worker.start_process = StartTaskChild;
  std::string program = arguments.empty() ? "troupe" : arguments[0];
  program.erase(0, program.find_last_of('/') + 1);
  if (std::ranges::count(arguments, std::string_view("--volunteer"))) {
    return ReadFlagsAndVolunteer(arguments, program, functions);
  }
  const absl::Status status = TakeTaskThreadsFlag(arguments, functions.worker.threads);
  if (!status.ok()) return RefuseTaskFlags(program, std::string(status.message()), 2);
  return std::nullopt;
}

void PrintTaskHelpIfAsked(const std::vector<char*>& arguments) {
  if (!AsksForHelp({arguments.begin(), arguments.end()})) return;
  std::cout << "\nFor the tasks of bags:\n"
            << "  --task-threads N  " << kTaskThreadsHelp << " Default: one for each core.\n"
            << "  --volunteer       Runs tasks without being a node: see --volunteer --help.\n";
}

}  // namespace troupe
