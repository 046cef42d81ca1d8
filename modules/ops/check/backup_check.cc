#include "troupe/ops/check/backup_check.h"

#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/ops/backup/backup_stream.h"
#include "troupe/ops/check/actor_checks.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/os/child_process.h"

namespace troupe {
namespace {

// Each further child reads a part of the backup again, and may block for its whole time limit.
constexpr int kLostChildrenMax = 10;
constexpr absl::Duration kLookAtChildEvery = absl::Milliseconds(10);
// A state or a history has at most 8 MiB, so an item that takes this much is in an endless loop.
constexpr uint64_t kItemGrowthBytesMax = uint64_t{1} << 30;

BackupOnDisk OpenBackupToCheck(const std::string& path) {
  if (path != "-") return BackupOnDisk::Open(path);
  if (::isatty(STDIN_FILENO) == 1) Throw(Failed("expected a backup from a pipe, got a terminal"));
  return ReceiveBackup(STDIN_FILENO, "the standard input", DefaultDirectoryForBackups(),
                       [](uint64_t) {});
}

uint64_t ResidentBytesOf(pid_t process) {
  uint64_t all_pages = 0, resident_pages = 0;
  std::ifstream(absl::StrCat("/proc/", process, "/statm")) >> all_pages >> resident_pages;
  return resident_pages * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

// Waits for the end of the child, and says how it has ended. It counts its own naps instead of
// reading a clock, so that a pause of the whole machine is not held against the child.
std::string AwaitChild(pid_t child, const CheckReport& report) {
  uint64_t item = 0, bytes_before = 0;
  absl::Duration taken;
  for (; !HasEnded(child); absl::SleepFor(kLookAtChildEvery)) {
    const auto running = report.running();
    if (!running) continue;
    const uint64_t bytes = ResidentBytesOf(child);
    if (running->number != item) {
      item = running->number;
      bytes_before = bytes;
      taken = absl::ZeroDuration();
      continue;
    }
    taken += kLookAtChildEvery;
    if (taken <= running->limit && bytes <= bytes_before + kItemGrowthBytesMax) continue;
    // The item may be ending just now, and then the next one must not be blamed.
    ::kill(child, SIGSTOP);
    while (!HasStopped(child)) absl::SleepFor(kLookAtChildEvery);
    if (const auto still = report.running(); !still || still->number != item) {
      ::kill(child, SIGCONT);
      continue;
    }
    EndProcess(child);
    return taken > running->limit
               ? "has not ended within " + absl::FormatDuration(running->limit)
               : absl::StrCat("has taken more than ", kItemGrowthBytesMax >> 20, " MiB of memory");
  }
  return "has crashed: the process " + HowItEnded(EndProcess(child));
}

// Never returns, because the child must not run the rest of main(), or the destructors of globals.
[[noreturn]] void RunChild(pid_t parent, kj::FunctionParam<void(UvMachine&)> work,
                           CheckReport& report) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) std::_Exit(1);
  const rlimit no_core_file{0, 0};  // It would contain the state of real actors.
  ::setrlimit(RLIMIT_CORE, &no_core_file);
  UvMachineOptions options;
  options.node = "check";
  options.reports_crashes = true;
  auto machine = UvMachine::Create(std::move(options));
  std::string error(machine.status().message());
  if (machine.ok()) {
    KJ_IF_MAYBE (failure, kj::runCatchingExceptions([&] { work(**machine); }))
      error = Words(*failure);
  }
  report.Finish(error);
  std::fflush(nullptr);
  std::_Exit(0);
}

// Runs `work` in one child after another, until one finishes. Returns false if too many were lost.
bool RunInChildren(kj::FunctionParam<void(UvMachine&)> work, CheckReport& report) {
  std::signal(SIGCHLD, SIG_DFL);  // If it is ignored, nobody learns how a child has ended.
  for (int lost = 0; lost < kLostChildrenMax; ++lost) {
    std::cout.flush();
    std::fflush(nullptr);
    const pid_t parent = ::getpid(), child = ::fork();
    if (child < 0) Throw(Failed(absl::StrCat("cannot start a process: ", strerror(errno))));
    if (child == 0) RunChild(parent, work, report);
    const std::string end = AwaitChild(child, report);
    if (const auto error = report.finished()) {
      if (!error->empty()) Throw(Failed(*error));
      return true;
    }
    if (!report.running()) Throw(Failed("between two actors, the check " + end));
    report.End(CheckReport::Verdict::kProblem, "its code " + end);
  }
  return false;
}

bool BuildFitsBackup(const Settings& settings, Registry& registry) {
  for (const std::string& type : settings.List("drop-unknown-fields"))
    registry.DropUnknownFields(type);
  const BackupOnDisk backup = OpenBackupToCheck(settings.Text(kCheckBackupSetting));
  const BackupInfo& info = backup.backup.info;
  std::cout << "checking this build against a backup made at "
            << absl::FormatTime("%F %T UTC", info.made_at, absl::UTCTimeZone()) << std::endl;
  CheckReport report;
  const TypeComparison types = CompareTypes(info.types, registry, settings.List("retire"));
  for (const auto& [type, why] : types.problems) report.AddProblem(type, why);
  for (const auto& [type, what] : types.warnings)
    std::cout << "warning: " << type << ": " << what << std::endl;
  if (types.readable.empty() && types.problems.empty())
    Throw(
        Failed("this build hosts none of the backup's types, which are " + ListTypes(info.types)));
  if (!types.of_other_roles.empty())
    std::cout << "left to other programs: " << ListTypes(types.of_other_roles)
              << ": this build has other roles" << std::endl;
  const bool complete = RunInChildren(
      [&](UvMachine& machine) { ActorChecks(machine, backup, registry, types, report).Run(); },
      report);
  report.PrintGroups();
  if (!complete)
    std::cout << "stopped after " << kLostChildrenMax << " crashes or hangs" << std::endl;
  const uint64_t problems = report.problems();
  if (problems == 0 && report.not_checked() > 0)
    Throw(Failed("some of its actors need a running node: see the lines with \"not checked\""));
  if (problems == 0) {
    std::cout << "this build fits the backup" << std::endl;
  } else {
    std::cout << "this build does not fit the backup: " << problems
              << (problems == 1 ? " problem" : " problems") << std::endl;
  }
  return problems == 0;
}

}  // namespace

int CheckBackup(const Settings& settings, Registry registry) {
  bool fits = false;
  KJ_IF_MAYBE (error,
               kj::runCatchingExceptions([&] { fits = BuildFitsBackup(settings, registry); })) {
    std::cerr << "the backup could not be checked: " << Words(*error) << std::endl;
    return 2;
  }
  return fits ? 0 : 1;
}

}  // namespace troupe
