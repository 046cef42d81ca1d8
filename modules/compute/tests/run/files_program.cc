// The MPI program that files_test.sh starts. It writes named files in all the usual ways, and never
// flushes them. Its argument, if any, is a mistake that it makes.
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
#include <fstream>
#include <string>
#include <vector>

namespace {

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
  const std::string mistake = argc > 1 ? argv[1] : "";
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

  uint64_t sum = rank;
  int64_t step = 0;
  MPIX_Protect(0, &sum, sizeof sum);
  MPIX_Restore(&step);
  if (rank == 0) std::fprintf(stderr, "begins at step %d\n", static_cast<int>(step));
  if (mistake == "truncate") stdio = std::freopen(("files/stdio" + own).c_str(), "w", stdio);
  while (step < 200) {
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
    int wanted;
    MPIX_Should_save(&wanted);
    if (wanted && rank == 0) std::fprintf(stderr, "is asked to save\n");
    if (++step % 20 == 0 ? !Exists("rarely") || wanted : wanted) MPIX_Save(step);
  }
  MPI_Finalize();
  std::fputs("end\n", stdio);
}
