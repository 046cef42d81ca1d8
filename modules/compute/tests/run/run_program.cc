// The program that run_test.sh starts with `troupe run`.
#include <mpi.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <stdexcept>
#include <string>

#include "troupe/compute/program.h"

namespace {

// In each step, adds the step's number once per rank to a sum, which every rank checks at the end.
// Ends when the file named by arguments()[0] exists, or when the team has restarted arguments()[1]
// times. Saves a checkpoint every fifth step, unless the file "no-saves" exists.
//
// So that a test can wait for these events, it creates the file "saved" once a step is stored, and
// the file "skipped" once it has left out a checkpoint.
void Count(troupe::Rank& me) {
  const auto ranks = static_cast<uint64_t>(me.size());
  uint64_t sum = 0;
  uint64_t step = me.Restore(sum).value_or(0);
  for (int ends = 0, checkpoints = 0; ends == 0;) {
    uint64_t part = ++step;
    MPI_Allreduce(MPI_IN_PLACE, &part, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
    sum += part;
    int saves = step % 5 == 0 && ::access("no-saves", F_OK) != 0;
    MPI_Allreduce(MPI_IN_PLACE, &saves, 1, MPI_INT, MPI_MIN, MPI_COMM_WORLD);
    if (saves != 0) {
      me.Save(step, sum);
      // Save() waits only until the previous step is stored.
      if (++checkpoints == 2) std::ofstream("saved").flush();
    } else if (step % 5 == 0) {
      // All ranks have joined the MPI_Allreduce(), so none is still in an earlier Save().
      std::ofstream("skipped").flush();
    }
    ::usleep(5000);
    ends = ::access(me.arguments().at(0).c_str(), F_OK) == 0 ||
           (me.arguments().size() > 1 && me.restarts() >= std::stoi(me.arguments()[1]));
    MPI_Allreduce(MPI_IN_PLACE, &ends, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
  }
  if (sum != ranks * step * (step + 1) / 2) throw std::runtime_error("the sum is wrong");
  if (me.index() == 0) me.SetResult("the sum is right");
}

void Echo(troupe::Rank& me) {
  std::printf("out %d\n", me.index());
  std::fprintf(stderr, "err %d\n", me.index());
  MPI_Barrier(MPI_COMM_WORLD);
  if (me.index() != 0) return;
  std::printf("unfinished");
  const char* const word = std::getenv("WORD");
  std::string result = std::to_string(me.size()) + " ranks, " + (word != nullptr ? word : "unset");
  for (const std::string& argument : me.arguments()) result += " <" + argument + ">";
  me.SetResult(result);
}

void Crash(troupe::Rank& me) {
  if (me.arguments().at(0) == "all" || me.index() == 0) {
    std::signal(SIGSEGV, SIG_DFL);  // A sanitizer would turn the signal into an exit code.
    std::raise(SIGSEGV);
  }
  MPI_Barrier(MPI_COMM_WORLD);
}

// The node sleeps through the end of its rank, and then finds all news of that end at once.
void Unwatched(troupe::Rank&) {
  ::kill(::getppid(), SIGSTOP);
  std::atexit([] { ::kill(::getppid(), SIGCONT); });
}

}  // namespace

int main(int argc, char** argv) {
  return troupe::Program()
      .Team("count", Count)
      .Team("echo", Echo)
      .Team("crash", Crash)
      .Team("unwatched", Unwatched)
      .Team("throw", [](troupe::Rank&) { throw std::runtime_error("out of luck"); })
      .Team("flood",
            [](troupe::Rank& me) {
              for (int i = 0; i < 2000; ++i) {
                std::puts(std::string(500, static_cast<char>('a' + me.index())).c_str());
              }
            })
      .Run(argc, argv);
}
