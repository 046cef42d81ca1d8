#include "counted_cluster.h"

#include <sched.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "sizes.h"

namespace {

static_assert(CallgrindControl::kProcesses == kNodes + 1);

// Keeps memset() and memcpy() from using `rep stosb` and `rep movsb`, for which callgrind counts
// one instruction for each byte.
constexpr char kNoRepeatPrefix[] =
    "glibc.cpu.x86_rep_stosb_threshold=100000000:glibc.cpu.x86_rep_movsb_threshold=100000000";
// The benchmark looks this often whether all processes sleep, and then advances their time as much.
constexpr absl::Duration kIdleStep = absl::Milliseconds(10);
// The virtual time starts this far ahead of the real one. Some libraries give the kernel a deadline
// that they have computed from a clock, and would spin if the deadline had already passed.
constexpr absl::Duration kVirtualTimeLead = absl::Hours(24);

// Returns true if a thread of the process runs, or waits for a processor or for a disk.
bool HasBusyThread(pid_t pid) {
  for (const auto& thread :
       std::filesystem::directory_iterator(absl::StrCat("/proc/", pid, "/task"))) {
    // The state follows the thread's name, which is in parentheses: see proc(5).
    std::ifstream stat(thread.path() / "stat");
    std::string name;
    char state = 0;
    std::getline(stat, name, ')') >> state;
    if (state == 'R' || state == 'D') return true;
  }
  return false;
}

}  // namespace

CountedCluster::CountedCluster(const BenchSettings& settings, std::string directory,
                               const CountedNodes& nodes)
    : directory_(std::move(directory)), pinned_(sched_getcpu()) {
  std::filesystem::create_directories(directory_);
  control_ = CallgrindControl::Map((directory_ + "/control").c_str());
  if (control_ == nullptr) throw std::runtime_error("cannot map a file in " + directory_);
  control_->now_ns = absl::ToUnixNanos(absl::Now() + kVirtualTimeLead);
  for (sem_t& asked : control_->asked) sem_init(&asked, /*pshared=*/1, 0);
  sem_init(&control_->done, /*pshared=*/1, 0);

  const auto index = [](int process) { return absl::StrCat(kProcessIndexVariable, "=", process); };
  auto places = ClusterProcesses::OnLoopback(kNodes);
  for (int i = 0; i < kNodes; ++i) {
    auto& environment = places[i].environment;
    environment.push_back(index(i));
    if (nodes.durable) environment.push_back(absl::StrCat("TROUPE_DATA_DIR=", directory_, "/d", i));
  }
  nodes_.emplace(ClusterPlan{.binary = WriteScript(settings, nodes.program),
                             .directory = directory_,
                             .places = std::move(places),
                             .arguments = {"--workers", absl::StrCat(nodes.workers)}});
  nodes_->StartAll();
  client_.emplace(std::vector<std::string>{"env", index(kNodes),
                                           WriteScript(settings, "troupe-bench-counted-client"),
                                           absl::StrJoin(nodes_->addresses(), ",")},
                  -1);
}

CountedCluster::~CountedCluster() { munmap(control_, sizeof *control_); }

// Returns the path of a script that runs `program` under callgrind.
std::string CountedCluster::WriteScript(const BenchSettings& settings,
                                        const std::string& program) const {
  const std::string path = absl::StrCat(directory_, "/", program, ".sh");
  std::ofstream(path) << absl::StrFormat(
      "#!/bin/sh\n"
      "export GLIBC_TUNABLES=%1$s LD_PRELOAD='%2$s/libtroupe-bench-callgrind.so' "
      "%3$s='%4$s/control'\n"
      "exec valgrind --quiet --tool=callgrind --vgdb=no --instr-atstart=no "
      "--callgrind-out-file='%4$s/profile.%%q{%5$s}' '%2$s/%6$s' \"$@\"\n",
      kNoRepeatPrefix, settings.programs, kControlFileVariable, directory_, kProcessIndexVariable,
      program);
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  return path;
}

void CountedCluster::Run(const std::string& command) {
  client_->WriteLine(command);
  while (!client_->AwaitOutput(kIdleStep)) {
    CheckNodes();
    if (AllSleep()) control_->now_ns += absl::ToInt64Nanoseconds(kIdleStep);
  }
  client_->ReadNumber();
}

void CountedCluster::StartCounting() { AskAll(CallgrindControl::Request::kStartCounting); }
void CountedCluster::StopCounting() { AskAll(CallgrindControl::Request::kStopCounting); }

std::vector<std::string> CountedCluster::TakeProfiles() {
  AskAll(CallgrindControl::Request::kWriteProfile);
  ++profiles_taken_;
  std::vector<std::string> paths;
  for (int i = 0; i < CallgrindControl::kProcesses; ++i) {
    paths.push_back(absl::StrCat(directory_, "/profile.", i, ".", profiles_taken_));
  }
  return paths;
}

void CountedCluster::AskAll(CallgrindControl::Request request) {
  control_->request = request;
  for (sem_t& asked : control_->asked) sem_post(&asked);
  for (int answers = 0; answers < CallgrindControl::kProcesses;) {
    const timespec limit = absl::ToTimespec(absl::Now() + absl::Seconds(1));
    if (sem_timedwait(&control_->done, &limit) == 0) ++answers;
    CheckNodes();
    if (client_->AwaitOutput(absl::ZeroDuration()))
      throw std::runtime_error("the client has ended");
  }
}

bool CountedCluster::AllSleep() const {
  std::vector<pid_t> pids = {client_->pid()};
  for (const auto& node : nodes_->nodes()) pids.push_back(node.pid);
  const auto used = [&pids] {
    double seconds = 0;
    for (const pid_t pid : pids) seconds += ProcessorSeconds(pid);
    return seconds;
  };
  // The threads are examined one after the other, so work could pass from a later thread to an
  // earlier one unseen. The processor time would then have risen.
  const double before = used();
  return std::ranges::none_of(pids, HasBusyThread) && used() == before;
}

void CountedCluster::CheckNodes() {
  for (int i = 0; i < kNodes; ++i) {
    if (nodes_->Ended(i)) throw std::runtime_error("a node has ended under callgrind");
  }
}
