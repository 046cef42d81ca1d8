// The MPI program of files_test.sh. It does 60 steps, saves every tenth, and writes its files in
// the way that its argument names. With DIE_AT=STEP, rank 0 kills itself at that step, once. With
// HOLD_AT=STEP, the ranks wait there while the file "hold" exists. With HOLD_BEFORE=STEP, they do
// so before that step has written anything.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <troupe_checkpoints.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <thread>
#include <utility>

namespace {

std::string way, start_directory, buffer;
int rank = 0, ranks = 0;
int64_t first_step = 0;
uint64_t dice = 1, forgotten = 1;
FILE* compressor = nullptr;
std::atomic<int> told_to_stop = 0;

long NumberIn(const char* variable) {
  return std::getenv(variable) ? std::atol(std::getenv(variable)) : -1;
}
void Put(const char* path, const char* mode, const std::string& text) {
  FILE* const file = std::fopen(path, mode);
  if (file == nullptr) std::exit(2);
  std::fputs(text.c_str(), file);
  std::fclose(file);
}
void Shell(const std::string& command) {
  if (std::system(command.c_str()) != 0) std::exit(2);
}

void Hold() {
  std::fprintf(stderr, "rank %d holds at %d\n", rank, ::getpid());
  while (!told_to_stop && ::access((start_directory + "/hold").c_str(), F_OK) == 0)
    ::usleep(10'000);
}

void SetUp() {
  if (way == "chdir" && (::mkdir("out", 0777) != 0 || ::chdir("out") != 0)) std::exit(2);
  Put("rows", "w", "step value\n");
  if (way == "best") Put("best", "w", "none\n");
  if (way == "tidy") Shell("touch scratch; mkdir empty");
  if (way == "tidy" && ::symlink((start_directory + "/input").c_str(), "input") != 0) std::exit(2);
  if (way.starts_with("large")) Shell("echo first >large; truncate -s 64M large");
  if (way == "linked") Shell("ln rows alias; ln rows twin");
  if (way == "open") std::fopen("rows", "a");
  if (way == "mapped") {
    const int file = ::open("rows", O_RDWR);
    ::mmap(nullptr, 1, PROT_WRITE, MAP_SHARED, file, 0);
    ::close(file);
  }
  if (way == "child") ::popen("exec gzip >rows.gz", "w");
}

void Write(int64_t step) {
  const std::string number = std::to_string(step);
  buffer += number + " " + std::to_string((way == "variable" ? forgotten : dice) >> 40) + "\n";
  if (way == "pipe") Shell("echo " + number + " | gzip -n >>rows.gz");
  if (way.starts_with("stream")) {
    // In a session of its own, the child always outlives its rank. Otherwise it only often does.
    if (compressor == nullptr) compressor = ::popen("exec setsid gzip -n >>rows.gz", "w");
    std::fprintf(compressor, "%s\n", std::to_string(way == "stream" ? dice : forgotten).c_str());
    std::fflush(compressor);
    if (step % 10 == 9) ::pclose(std::exchange(compressor, nullptr));
  }
  if (way != "buffer" || step % 12 == 11) Put("rows", "a", std::exchange(buffer, ""));
  if (way == "count") Put("rows", "r+", number);
  if (way == "best" && step == 7) Put("best", "w", number);
  if (way == "outside") Put((start_directory + "/beside").c_str(), "a", number + "\n");
  if (way.starts_with("snapshots")) {
    Put(("snap" + number).c_str(), "w", std::to_string(way == "snapshots" ? dice : forgotten));
  }
  // As in HDF5, the header of a new file is right only once the file is complete.
  if (way == "snapshots" && step % 10 == 1)
    Put(("part" + std::to_string(step / 10)).c_str(), "w", "open, data");
  if (way == "snapshots" && step % 10 == 9)
    Put(("part" + std::to_string(step / 10)).c_str(), "r+", "done");
  if (way == "times") Put("log", "a", std::to_string(::getpid()) + "\n");
  if (way == "tidy" && step == 5) Shell("rm scratch; mkdir -m 700 private");
  if (way == "tidy" && step == 35) Shell("mv rows rows.1");
  if (way == "large-changed" && step == 35) Put("large", "r+", "other");
}

// Returns false if the program stops early.
bool Step(int64_t step) {
  if (step == NumberIn("HOLD_BEFORE")) Hold();
  if (rank == 0) Write(step);
  if (rank == ranks - 1) Put("latest", "w", "step " + std::to_string(step));
  if (way == "top" && step % 10 == 0) MPIX_Save(step);
  if (way == "clock" && step % 10 == 3 && step != first_step) MPIX_Save(step);
  if (rank == 0 && step == NumberIn("DIE_AT") &&
      ::mkdir((start_directory + "/died").c_str(), 0700) == 0) {
    std::raise(SIGKILL);
  }
  if (step == NumberIn("HOLD_AT")) {
    Hold();
    if (rank == ranks - 1) Put("latest", "w", "step " + std::to_string(step));
  }
  dice = dice * 6364136223846793005u + 1;
  forgotten = forgotten * 6364136223846793005u + 1;
  if (way == "hidden") dice ^= forgotten & 4;
  ::usleep(std::max(NumberIn("PAUSE_US"), 0L));
  int stop = told_to_stop;
  MPI_Allreduce(MPI_IN_PLACE, &stop, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
  if (stop && rank == 0) Put("rows", "a", "stopped early\n");
  return stop == 0;
}

void TakeSigtermBySigwait() {
  static sigset_t term;
  ::sigaddset(&term, SIGTERM);
  ::pthread_sigmask(SIG_BLOCK, &term, nullptr);
  std::thread([] {
    int number = 0;
    ::sigwait(&term, &number);
    told_to_stop = 1;
  }).detach();
}

}  // namespace

int main(int argc, char** argv) {
  way = argc > 1 ? argv[1] : "good";
  start_directory = ::get_current_dir_name();
  if (way == "sigwait") TakeSigtermBySigwait();
  if (way == "handler") std::signal(SIGTERM, [](int) { told_to_stop = 1; });
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &ranks);
  if (way == "early") std::fopen("log", "w");
  if (way != "elsewhere") MPIX_Enter_output();
  if (rank == 0) SetUp();
  int64_t step = 0;
  MPIX_Protect(0, &dice, sizeof dice);
  MPIX_Restore(&step);
  first_step = step;
  if (rank == 0) std::fprintf(stderr, "begins at step %d\n", static_cast<int>(step));
  if (rank == 0 && way == "header") Put("rows", "a", "a header\n");
  while (step < 60 && Step(step)) {
    int soon = 0;
    MPIX_Should_save(&soon);
    ++step;
    if (way != "top" && way != "clock" && (step % 10 == 0 || soon)) MPIX_Save(step);
  }
  if (rank == 0 && way == "final") Put("result", "w", std::to_string(forgotten));
  return MPI_Finalize();
}
