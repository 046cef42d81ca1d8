// Exits with 0 if MPIX_Save() flushes the std::ofstream of a named file.
#include <mpi.h>

#include <fstream>

int main() {
  MPI_Init(nullptr, nullptr);
  MPIX_Protect_file("rows");
  std::ofstream rows("rows");
  rows << "x";
  MPIX_Save(1);
  const bool is_flushed = std::ifstream("rows").get() == 'x';
  MPI_Finalize();
  return is_flushed ? 0 : 3;
}
