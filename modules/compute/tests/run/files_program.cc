// The MPI program that files_test.sh starts. It writes named files in all the usual ways, and never
// flushes them. Its argument, if any, is a habit or a mistake of the program.
//
// Each step takes 5 ms. It saves each 20th step, or never if the file "rarely" exists, and also
// when MPIX_Should_save() says so. Rank 0 creates the file "at.STEP" at each tenth step, and waits
// after step 150 while the file "hold" exists.
#include <fcntl.h>
#include <mpi.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace {

volatile std::sig_atomic_t stops = 0;

bool Exists(const char* path) { return ::access(path, F_OK) == 0; }

std::string Named(const std::string& name) {
  const std::string path = "files/" + name;
  MPIX_Protect_file(path.c_str());
  return path;
}

void Append(const std::string& path, const std::string& text) {
  std::ofstream(path, std::ios::app) << text;
}

}  // namespace

int main(int argc, char** argv) {
  MPI_Init(&argc, &argv);
  const std::string habit = argc > 1 ? argv[1] : "";
  int rank, ranks;
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &ranks);
  const std::string own = "." + std::to_string(rank);
  std::fprintf(stderr, "rank %d is %d\n", rank, ::getpid());

  std::FILE* stdio = std::fopen(("files/stdio" + own).c_str(), "w");
  std::fputs("header\n", stdio);
  Named("stdio" + own);
  std::vector<std::ofstream> streams;
  for (const char* name : {"moved", "stream"})
    streams.emplace_back(Named(name + own)) << "header\n";
  const int raw = ::open(Named("raw" + own).c_str(), O_WRONLY | O_CREAT | O_EXCL, 0644);
  const std::string shared = Named("shared");  // It exists before the run.
  if (raw < 0) MPI_Abort(MPI_COMM_WORLD, 9);
  if (habit == "handles-sigterm") std::signal(SIGTERM, [](int) { stops = 1; });
  if (habit == "compresses") ::creat(Named("log.gz").c_str(), 0644);

  uint64_t sum = rank;
  int64_t step = 0;
  MPIX_Protect(0, &sum, sizeof sum);
  MPIX_Restore(&step);
  if (rank == 0) std::fprintf(stderr, "begins at step %d\n", static_cast<int>(step));
  if (habit == "truncate") stdio = std::freopen(("files/stdio" + own).c_str(), "w", stdio);
  const auto save_if_due = [&] {
    int wanted;
    MPIX_Should_save(&wanted);
    if (wanted && rank == 0) std::fprintf(stderr, "is asked to save\n");
    if (wanted || (step % 20 == 0 && !Exists("rarely"))) MPIX_Save(step);
    return wanted != 0;
  };
  while (step < 200) {
    std::fprintf(stdio, "step %d\n", static_cast<int>(step));
    streams[0] << "step " << step << "\n";
    if (habit == "saves-at-top") save_if_due();
    MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
    sum = sum * 31 + step + rank;
    const std::string line = std::to_string(sum) + "\n";
    std::fputs(line.c_str(), stdio);
    for (std::ofstream& stream : streams) stream << line;
    if (::write(raw, line.data(), line.size()) < 0) MPI_Abort(MPI_COMM_WORLD, 9);
    if (step % ranks == rank) Append(shared, line);
    if (rank == 1) Append(Named("part" + std::to_string(step / 30)), line);
    if (rank == 0 && step % 10 == 0) Append("at." + std::to_string(step), "");
    ::usleep(5000);
    while (step == 150 && Exists("hold")) ::usleep(20'000);
    if (rank == 0 && step == 10 && habit == "is-fenced" && !Exists("fenced")) {
      Append("fenced", "");
      for (const auto& entry : std::filesystem::recursive_directory_iterator("files")) {
        if (entry.path().filename() == "lock") std::filesystem::remove(entry);
      }
      Append("files/ghost", line);
    }
    ++step;
    if (habit == "handles-sigterm") {
      int any = stops;
      MPI_Allreduce(MPI_IN_PLACE, &any, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
      if (any) break;
    }
    if (habit != "saves-at-top" && save_if_due() && habit == "stops-when-asked") break;
  }
  MPI_Finalize();
  std::fputs("end\n", stdio);
}
