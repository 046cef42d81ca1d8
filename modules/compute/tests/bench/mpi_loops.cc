// An MPI program for two ranks, which is built both with troupe and with Open MPI. It prints the
// figures of messages_figure.cc, one on each line, and aborts if a result is wrong.
#include <mpi.h>

#include <algorithm>
#include <cstdio>
#include <vector>

namespace {

int rank;

// Returns the mean seconds of step(i), with i = 1, 2, ... A further tenth of the steps warms up.
double Seconds(int steps, auto step) {
  int i = 0;
  while (i < steps / 10) step(++i);
  MPI_Barrier(MPI_COMM_WORLD);
  const double began = MPI_Wtime();
  while (i < steps / 10 + steps) step(++i);
  MPI_Barrier(MPI_COMM_WORLD);
  return (MPI_Wtime() - began) / steps;
}

void Pass(std::vector<double>& data, int from, int stamp) {
  if (rank == from) {
    data.back() = stamp;
    MPI_Send(data.data(), data.size(), MPI_DOUBLE, 1 - from, 0, MPI_COMM_WORLD);
  } else {
    MPI_Recv(data.data(), data.size(), MPI_DOUBLE, from, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    if (data.back() != stamp) MPI_Abort(MPI_COMM_WORLD, 1);
  }
}

double RoundTripSeconds() {
  std::vector<double> data(1);
  return Seconds(50'000, [&](int i) {
    Pass(data, 0, i);
    Pass(data, 1, -i);
  });
}

double StreamBytesPerSecond(int bytes) {
  std::vector<double> data(bytes / sizeof(double));
  return bytes / Seconds((1 << 29) / bytes, [&](int i) { Pass(data, 0, i); });
}

double AllReduceSeconds(int bytes, int steps) {
  std::vector<double> mine(bytes / sizeof(double), rank + 1), sums(mine.size());
  const double seconds = Seconds(steps, [&](int) {
    MPI_Allreduce(mine.data(), sums.data(), mine.size(), MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
  });
  if (std::ranges::count(sums, 3) != std::ssize(sums)) MPI_Abort(MPI_COMM_WORLD, 1);
  return seconds;
}

}  // namespace

int main(int argc, char** argv) {
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  for (double figure : {RoundTripSeconds() * 1e6, StreamBytesPerSecond(64 << 10) / 1e9,
                        StreamBytesPerSecond(4 << 20) / 1e9, AllReduceSeconds(8, 50'000) * 1e6,
                        AllReduceSeconds(16 << 20, 20) * 1e3}) {
    if (rank == 0) std::printf("%.9g\n", figure);
  }
  return MPI_Finalize();
}
