// ChildProcess: runs a program as a child process. ServerProcess: a child process that is a server.
// The child ends when its object is destroyed or when this process ends.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "absl/time/time.h"

class ChildProcess {
 public:
  // Runs `command`, a program and its arguments, on processor `cpu` (-1: any).
  ChildProcess(std::vector<std::string> command, int cpu);
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  void WriteLine(std::string line);  // To the standard input of the program.
  // Waits at most for `limit`. Returns true if the program has printed something, or has ended.
  bool AwaitOutput(absl::Duration limit);
  // Waits until the program has printed a line, and returns the number in this line. Throws
  // std::runtime_error unless that is a positive number.
  double ReadNumber();
  // Waits until the program has ended by itself. For programs that clean up at their end.
  void AwaitEnd();

  pid_t pid() const { return pid_; }

 private:
  const std::string command_;
  pid_t pid_ = 0;
  int input_ = -1;
  int output_ = -1;
};

class ServerProcess {
 public:
  // Waits until the server has printed its port on 127.0.0.1.
  ServerProcess(std::vector<std::string> command, int cpu)
      : process_(std::move(command), cpu), port_(static_cast<int>(process_.ReadNumber())) {}

  int port() const { return port_; }

 private:
  ChildProcess process_;
  const int port_;
};

// Returns the CPU time that all threads of the process `pid` have used. `pid` 0 is this process.
double ProcessorSeconds(pid_t pid);

// Pins the calling thread to one processor, and with it all threads and processes that it starts
// later; -1 changes nothing.
void PinTo(int cpu);
// Returns the processors that the calling thread may use.
std::vector<int> Processors();

// Pins the calling thread to some processors as long as this object exists.
class Pinned {
 public:
  explicit Pinned(int cpu);  // -1 changes nothing.
  explicit Pinned(const std::vector<int>& cpus);
  ~Pinned();
  Pinned(const Pinned&) = delete;
  Pinned& operator=(const Pinned&) = delete;

 private:
  const std::vector<int> before_;
};
