#include "server_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <stdexcept>

#include "absl/strings/str_join.h"

ChildProcess::ChildProcess(std::vector<std::string> command, int cpu)
    : command_(absl::StrJoin(command, " ")) {
  int in[2], out[2];
  if (pipe2(in, O_CLOEXEC) != 0 || pipe2(out, O_CLOEXEC) != 0) throw std::runtime_error("no pipe");
  std::vector<char*> argv;
  for (auto& word : command) argv.push_back(word.data());
  argv.push_back(nullptr);
  pid_ = fork();
  if (pid_ == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    PinTo(cpu);
    dup2(in[0], 0);
    dup2(out[1], 1);
    execvp(argv[0], argv.data());
    _exit(127);
  }
  close(in[0]);
  close(out[1]);
  input_ = in[1];
  output_ = out[0];
}

ChildProcess::~ChildProcess() {
  if (pid_ > 0) {
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
  }
  close(input_);
  close(output_);
}

void ChildProcess::WriteLine(std::string line) {
  line += '\n';
  if (write(input_, line.data(), line.size()) == std::ssize(line)) return;
  throw std::runtime_error("cannot write to `" + command_ + "`");
}

bool ChildProcess::AwaitOutput(absl::Duration limit) {
  pollfd output = {output_, POLLIN, 0};
  return poll(&output, 1, static_cast<int>(absl::ToInt64Milliseconds(limit))) > 0;
}

double ChildProcess::ReadNumber() {
  std::string line;
  for (char c = 0; read(output_, &c, 1) == 1 && c != '\n';) line += c;
  const double number = atof(line.c_str());
  if (number > 0) return number;
  throw std::runtime_error("expected a number from `" + command_ + "`, got \"" + line + "\"");
}

void ChildProcess::AwaitEnd() {
  waitpid(pid_, nullptr, 0);
  pid_ = 0;
}

double ProcessorSeconds(pid_t pid) {
  clockid_t clock = 0;
  timespec used = {};
  if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0) {
    throw std::runtime_error("a process has ended while it was measured");
  }
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

namespace {

void PinToAll(const std::vector<int>& cpus) {
  cpu_set_t set;
  CPU_ZERO(&set);
  for (int cpu : cpus) CPU_SET(cpu, &set);
  sched_setaffinity(0, sizeof set, &set);
}

}  // namespace

void PinTo(int cpu) {
  if (cpu >= 0) PinToAll({cpu});
}

std::vector<int> Processors() {
  std::vector<int> out;
  cpu_set_t set;
  if (sched_getaffinity(0, sizeof set, &set) != 0) return out;
  for (int cpu = 0; cpu < CPU_SETSIZE; ++cpu) {
    if (CPU_ISSET(cpu, &set)) out.push_back(cpu);
  }
  return out;
}

Pinned::Pinned(int cpu) : before_(Processors()) { PinTo(cpu); }

Pinned::Pinned(const std::vector<int>& cpus) : before_(Processors()) { PinToAll(cpus); }

Pinned::~Pinned() { PinToAll(before_); }
