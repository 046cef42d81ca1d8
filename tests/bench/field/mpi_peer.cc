// troupe-bench-mpi LOOP: runs a loop of message_loops.h on two ranks of Open MPI, and prints the
// seconds per operation.
#define OMPI_SKIP_MPICXX
#include <mpi.h>

#include <cstdio>

#include "message_loops.h"

namespace {

class MpiRanks {
 public:
  MpiRanks() { MPI_Comm_rank(MPI_COMM_WORLD, &index_); }
  int index() const { return index_; }
  void Send(uint64_t number) { MPI_Send(&number, 1, MPI_UINT64_T, 1 - index_, 0, MPI_COMM_WORLD); }
  void Receive(uint64_t& number) {
    MPI_Recv(&number, 1, MPI_UINT64_T, 1 - index_, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
  }
  void Barrier() { MPI_Barrier(MPI_COMM_WORLD); }
  void Sum(std::vector<double>& numbers) {
    MPI_Allreduce(MPI_IN_PLACE, numbers.data(), static_cast<int>(numbers.size()), MPI_DOUBLE,
                  MPI_SUM, MPI_COMM_WORLD);
  }

 private:
  int index_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  MPI_Init(&argc, &argv);
  MpiRanks ranks;
  const double seconds = LoopSeconds(argv[1], ranks);
  if (ranks.index() == 0) std::printf("%.9g\n", seconds);
  MPI_Finalize();
}
