#include "run_command.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <iostream>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "certs_command.h"
#include "operator_command.h"
#include "run_finished_mark.h"
#include "run_program.h"
#include "run_team.h"
#include "troupe/compute/teams/save_dir.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/os/process_limits.h"
#include "troupe/runtime/read_file.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

template <typename T>
T ValueOrThrow(absl::StatusOr<T> value) {
  if (!value.ok()) throw Failed(std::string(value.status().message()));
  return *std::move(value);
}

RunSurroundings SurroundingsHere() {
  std::array<char, 256> name = {};
  ::gethostname(name.data(), name.size() - 1);
  std::error_code error;
  RunSurroundings here{name.data(), OwnPath(), std::filesystem::current_path(error), {}, ReadFile};
  here.read_executable = ReadExecutable;
  here.is_link = [](const std::string& path) {
    std::error_code unknown;
    return std::filesystem::is_symlink(path, unknown);
  };
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string variable = *entry;
    const size_t equals = variable.find('=');
    here.environment.emplace(variable.substr(0, equals), variable.substr(equals + 1));
  }
  // Prefers $PWD, which keeps symbolic links: that path is more likely to exist on other machines.
  if (const char* known = std::getenv("PWD");
      known != nullptr && known[0] == '/' && std::filesystem::equivalent(known, ".", error)) {
    here.directory = known;
  }
  return here;
}

RunCertificates ReadRunCertificates(const std::string& directory) {
  RunCertificates read{{}, ValueOrThrow(ReadCertificates(directory + "/client"))};
  for (const char* name : {"ca.crt", "tls.crt", "tls.key", "gossip.keys"}) {
    read.node[name] = ValueOrThrow(ReadFile(absl::StrCat(directory, "/node/", name)));
  }
  const std::string revoked = ValueOrThrow(ReadCertificateFiles(directory + "/node")).revoked;
  if (!revoked.empty()) read.node["ca.crl"] = revoked;
  return read;
}

// Adds the certificates of the nodes to the plan, if the run needs any. Returns the launcher's own.
// Keys reach a machine only through the standard input of its keeper, never in a command line.
std::optional<Certificates> AddCertificates(const RunOptions& options, RunPlan& plan) {
  if (options.certs.empty() && (options.insecure || plan.on_loopback)) return std::nullopt;
  const RunCertificates all = options.certs.empty() ? ValueOrThrow(MakeRunCertificates())
                                                    : ReadRunCertificates(options.certs);
  for (PlannedNode& node : plan.nodes) {
    for (const auto& [name, text] : all.node) {
      node.orders.push_back({KeeperMessage::kCertificate, {name, text}});
    }
  }
  return all.client;
}

constexpr std::array kUserSignals = {SIGUSR1, SIGUSR2};
std::atomic<bool> signal_has_arrived[NSIG];
void NoteUserSignal(int signal) { signal_has_arrived[signal] = true; }

// Resolves when the run has notice of its end, and cannot save a step or has had time enough for
// one. UvMachine::OnSignal() does not fit, because a second signal could end this process.
Task<TeamStatus> FollowSignals(Host& host, const RunOptions& options, RunCluster& cluster,
                               Console& console) {
  for (const int signal : {SIGUSR1, SIGUSR2, SIGTERM}) std::signal(signal, NoteUserSignal);
  while (!cluster.has_notice()) {
    co_await host.timer().afterDelay(50 * kj::MILLISECONDS);
    for (const int signal : kUserSignals) {
      if (signal_has_arrived[signal].exchange(false)) cluster.SignalRanks(signal);
    }
    if (signal_has_arrived[SIGTERM]) cluster.GiveNotice();
  }
  if (options.team.save_dir.empty() || !cluster.formed()) co_return TeamStatus();
  co_await host.timer().afterDelay(ToKj(options.grace));
  console.Say("no step was saved within " + absl::FormatDuration(options.grace) + " (--grace)");
  co_return TeamStatus();
}

// Runs the program on a new cluster, waits until all nodes have ended, and returns the team's last
// status. Sets `signal` if SIGINT or SIGTERM has ended the run.
TeamStatus Launch(const RunOptions& options, RunPlan plan, Console& console, int& signal) {
  using State = TeamStatus::State;
  SetStandardErrorLogLevel(LogLevel::kError);
  auto machine = ValueOrThrow(
      UvMachine::Create({.node = "troupe", .certificates = AddCertificates(options, plan)}));
  // SIGHUP is not handled, so that nohup works. If SIGHUP ends this process, the nodes' parent
  // processes (the keepers) notice that and kill the nodes.
  auto interrupted = machine->OnSignal({SIGINT}).then([&signal](int number) {
    signal = number;
    return TeamStatus();
  });
  RunCluster cluster(machine->control(), options, std::move(plan), console);
  TeamStatus end =
      interrupted.exclusiveJoin(FollowSignals(machine->control(), options, cluster, console))
          .exclusiveJoin(RunTeam(machine->control(), options, cluster, console))
          .wait(machine->wait_scope());
  const bool has_ended = end.state == State::kFinished || end.state == State::kFailed;
  if (end.state == State::kFinished && end.exit_code == 0 && !options.team.save_dir.empty()) {
    const FinishedMark mark(options.team);
    if (!mark.Write()) console.Say("cannot write " + mark.path() + ", so --resume would run again");
  }
  if (signal != 0 || !cluster.has_notice()) return end;
  if (!has_ended) cluster.Terminate().wait(machine->wait_scope());
  if (end.exit_code == kStoppedExitCode) {
    console.Say(absl::StrCat("the team has stopped after step ", end.saved_step.value_or(0),
                             "; the same command with --resume goes on"));
  }
  if (!has_ended || end.exit_code == kStoppedExitCode) signal = SIGTERM;
  return end;
}

// Enters the ranks' working directory in `here`, and creates the directories for saved steps and
// output.
absl::Status PrepareDirectories(RunOptions& options, RunSurroundings& here) {
  const std::filesystem::path start = here.directory;
  std::error_code error;
  if (!options.directory.empty()) {
    here.directory = start / options.directory;
    if (!std::filesystem::is_directory(here.directory, error)) {
      return absl::InvalidArgumentError("--wdir: there is no directory " + here.directory);
    }
  }
  for (const auto& [flag, path] : {std::pair("--save-dir", &options.team.save_dir),
                                   std::pair("--output", &options.team.output_dir)}) {
    if (path->empty()) continue;
    *path = start / *path;
    std::filesystem::create_directories(*path, error);
    if (!error) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(flag, ": cannot create ", *path, ": ", error.message()));
  }
  return absl::OkStatus();
}

// Tells what a run that has not ended well, or has not done what was asked, leaves behind.
void ReportRemains(const RunOptions& options, const TeamStatus& end, Console& console) {
  const bool is_done = end.state == TeamStatus::State::kFinished && end.exit_code == 0;
  if (is_done && options.team.rehearse && !end.has_rehearsed) {
    console.Say("nothing was rehearsed: --rehearse needs a run with two checkpoints");
  }
  const std::string& named = options.team.output_dir;
  const auto current = std::filesystem::path(named.empty() ? options.directory : named) / "current";
  if (std::error_code unknown;
      !is_done && end.uses_output && std::filesystem::is_symlink(current, unknown)) {
    console.Say("the files that the ranks have written so far are in " + current.string());
  }
}

// Prints the results or the error after all output of the ranks. Returns the exit code.
int Conclude(const RunOptions& options, const TeamStatus& end, Console& console) {
  for (const std::string& result : end.results) {
    if (!result.empty()) console.output.WriteLine(result);
  }
  if (end.state == TeamStatus::State::kFailed) console.Say("the team has failed: " + end.error);
  ReportRemains(options, end, console);
  if (console.output.broken()) throw Failed("cannot write to the standard output");
  if (end.state == TeamStatus::State::kFinished && options.links_mpi && !end.uses_mpi &&
      end.nodes.size() > 1) {
    throw Failed(
        absl::StrCat(options.program,
                     " is linked with MPI, but no rank has reached troupe by PMI-1 or PMIx: each "
                     "has run as a world of one, or has ended before MPI_Init()"));
  }
  // A shell sees only the lowest byte, and MPI_Abort(256) must not look like a success.
  return end.exit_code != 0 && end.exit_code % 256 == 0 ? 1 : end.exit_code;
}

}  // namespace

int RunLaunchCommand(const std::vector<std::string>& arguments) {
  auto options = ReadRunOptions(arguments);
  if (!options.ok()) return RefuseArguments(options.status());
  if (options->help) {
    std::cout << RunHelp();
    return 0;
  }
  RunSurroundings here = SurroundingsHere();
  if (auto made = PrepareDirectories(*options, here); !made.ok()) return RefuseArguments(made);
  options = ResolveProgram(*std::move(options), here);
  if (!options.ok()) return RefuseArguments(options.status());
  InspectProgram(*options, here);
  // A team empties the directory before it tells that it has finished. If the cluster is lost in
  // between, only the launcher still knows the run whose output directory it goes on with.
  if (options->team.resume) options->team.run = SaveDir::RunIn(options->team.save_dir);
  std::random_device random;
  if (options->team.run == 0) options->team.run = uint64_t{random()} << 32 | random() | 1;
  auto plan = PlanRun(*options, here);
  if (!plan.ok()) return RefuseArguments(plan.status());
  // If standard input, output or error is closed, opens /dev/null in its place. Otherwise a pipe
  // that is created later could get file descriptor 0, 1 or 2.
  for (int fd = 0; fd < 3; ++fd) {
    if (::fcntl(fd, F_GETFD) < 0 && ::open("/dev/null", O_RDWR) != fd) return 1;
  }
  UseAllFileDescriptors();
  std::signal(SIGCHLD, SIG_DFL);  // If it is ignored, the exit codes of children are lost.
  Console console;
  if (!options->team.save_dir.empty()) {
    const FinishedMark mark(options->team);
    if (options->team.resume && mark.Exists()) {
      console.Say("this run has already finished; to run it again, leave out --resume, or remove " +
                  mark.path());
      return 0;
    }
    mark.Remove();
  }
  int signal = 0;
  const TeamStatus end = Launch(*options, *std::move(plan), console, signal);
  if (signal == 0) return Conclude(*options, end, console);
  std::signal(signal, SIG_DFL);
  std::raise(signal);  // So the shell knows that the run was interrupted.
  return 1;
}

}  // namespace troupe
