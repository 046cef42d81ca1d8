// A program for bags_test.sh: tasks that crash their process, use blobs in a child, or do nothing.
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <numeric>

#include "absl/strings/str_cat.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/bag.h"
#include "troupe/compute/program.h"

namespace troupe {
namespace {

std::vector<uint64_t> NumbersBelow(uint64_t count) {
  std::vector<uint64_t> numbers(count);
  std::iota(numbers.begin(), numbers.end(), 0);
  return numbers;
}

uint64_t SquareOrCrash(TaskContext& task, uint64_t number) {
  task.Sleep(absl::Milliseconds(10));
  if (number == 50) std::raise(SIGSEGV);
  if (number == 1200) std::abort();
  if (number == 1300) std::_Exit(3);
  return number * number;
}

void RunCrashingTasks(Rank& me) {
  const Bag bag(me.client(), "square");
  me.Wait(bag.Open());
  me.Wait(bag.Add(0, NumbersBelow(1400)));
  uint64_t right = 0;
  for (uint64_t cursor = 0; cursor < 1400;) {
    for (const TaskEnd& end : me.Wait(bag.Next(cursor))) {
      right += !end.failed && FromBytes<uint64_t>(end.result) == end.number * end.number;
      ++cursor;
    }
  }
  std::string result = absl::StrCat(right, " right");
  for (const TaskEnd& end : me.Wait(bag.Failed())) absl::StrAppend(&result, "\n", Describe(end));
  me.SetResult(result);
}

void RunTasksThatCrashOrHang(Rank& me) {
  const Bag bag(me.client(), "abort");
  me.Wait(bag.Open({.time_limit = absl::Seconds(2)}));
  me.Wait(bag.Add(0, NumbersBelow(20)));
  for (uint64_t cursor = 0; cursor < 20;) cursor += me.Wait(bag.Next(cursor)).size();
  me.SetResult(absl::StrCat(me.Wait(bag.Failed()).size(), " failed"));
}

// Erases the blob. Returns a new blob that contains the old blob's bytes, followed by task.common()
// and the name of the task's bag.
Blob Append(TaskContext& task, Blob blob) {
  const std::string text(task.Wait(task.blobs().Get(blob)).text());
  task.Wait(task.blobs().Erase(blob));
  try {
    task.Wait(task.blobs().Get(blob));
  } catch (const Error& error) {
    if (IsBlobLost(error)) return task.Wait(task.blobs().Put(text + task.common() + task.bag()));
  }
  return {};
}

void RunBlobTask(Rank& me) {
  const std::string large(5 << 20, 'x');
  const Bag bag(me.client(), "append");
  me.Wait(bag.Open({.common = "+"}));
  const std::vector<Blob> inputs = {me.Wait(me.blobs().Put(large))};
  const Blob blob = me.Wait(bag.Map<Blob>(inputs))[0];
  me.SetResult(me.Wait(me.blobs().Get(blob)).text() == large + "+append" ? "appended" : "wrong");
}

// Writes the id of its process into the file that `common` names, and reads the blob for ever.
uint64_t ReadForEver(TaskContext& task, Blob blob) {
  std::ofstream(task.common()) << ::getpid() << std::endl;
  while (true) task.Wait(task.blobs().Get(blob));
}

void StopBusyTask(Rank& me) {
  const auto within_seconds = [&me](auto done) {
    for (int i = 0; i < 1000 && !done(); ++i) {
      me.Wait(ClientAccess(me.client()).timer().afterDelay(10 * kj::MILLISECONDS));
    }
    return done();
  };
  const std::string path = me.arguments().at(0);
  const Bag bag(me.client(), "read");
  me.Wait(bag.Open({.common = path}));
  me.Wait(
      bag.Add(0, std::vector<Blob>{me.Wait(me.blobs().Put(std::string("x"), {.replicas = 3}))}));
  int pid = 0;
  if (!within_seconds([&] { return std::ifstream(path) >> pid && pid > 0; })) return;
  me.Wait(bag.Erase());
  me.SetResult(within_seconds([pid] { return ::kill(pid, 0) != 0; }) ? "stopped" : "runs on");
}

// Writes into the file that `common` names, and keeps it open.
uint64_t Jot(TaskContext& task, uint64_t number) {
  static std::FILE* const file = std::fopen(task.common().c_str(), "a");
  static std::ofstream stream(task.common() + ".stream", std::ios::app);
  std::fputs("x", file);
  stream << "x";
  return number;
}

void RunJottingTasks(Rank& me) {
  const Bag bag(me.client(), "jot");
  me.Wait(bag.Open({.common = me.arguments().at(0)}));
  me.Wait(bag.Map<uint64_t>(NumbersBelow(10)));
  const auto is_written = [&](const char* suffix) {
    return std::filesystem::file_size(me.arguments().at(0) + suffix) >= 10;
  };
  me.SetResult(is_written("") && is_written(".stream") ? "jotted" : "lost");
}

// Runs a bag of tasks on volunteer workers. Then waits until the file named by the first argument
// exists. Meanwhile the test script can try calls that must be refused.
void RunOnVolunteers(Rank& me) {
  const Bag bag(me.client(), "empty");
  me.Wait(bag.Open({.workers = BagOptions::Workers::kVolunteers}));
  const bool right = me.Wait(bag.Map<uint64_t>(NumbersBelow(100))) == NumbersBelow(100);
  while (!std::filesystem::exists(me.arguments().at(0))) {
    me.Wait(ClientAccess(me.client()).timer().afterDelay(10 * kj::MILLISECONDS));
  }
  me.SetResult(absl::StrCat(right ? "right, " : "wrong, ", me.Wait(bag.Status()).tasks, " tasks"));
}

void RunEmptyTasks(Rank& me) {
  const auto inputs = NumbersBelow(std::stoull(me.arguments().at(0)));
  const Clock& clock = ClientAccess(me.client()).host().clock();
  const Bag bag(me.client(), "empty");
  me.Wait(bag.Open());
  const absl::Time start = clock.Now();
  const bool right = me.Wait(bag.Map<uint64_t>(inputs)) == inputs;
  const double seconds = absl::ToDoubleSeconds(clock.Now() - start);
  me.SetResult(absl::StrCat(right ? "right, " : "wrong, ",
                            static_cast<int>(static_cast<double>(inputs.size()) / seconds),
                            " tasks/s"));
}

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) {
  troupe::Program program;
  program.Team("crash", troupe::RunCrashingTasks).Tasks("square", troupe::SquareOrCrash);
  program.Team("blobs", troupe::RunBlobTask).Tasks("append", troupe::Append);
  program.Team("abort", troupe::RunTasksThatCrashOrHang);
  program.Tasks("abort", [](uint64_t number) -> uint64_t {
    while (number == 0) ::pause();
    std::abort();
  });
  program.Team("empty", troupe::RunEmptyTasks).Tasks("empty", [](uint64_t n) { return n; });
  program.Team("stop", troupe::StopBusyTask).Tasks("read", troupe::ReadForEver);
  program.Team("jot", troupe::RunJottingTasks).Tasks("jot", troupe::Jot);
  program.Team("volunteers", troupe::RunOnVolunteers);
  return program.Run(argc, argv);
}
