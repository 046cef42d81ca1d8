#!/usr/bin/env bash
# mpi_test.sh PREFIX: builds and runs MPI programs with a build or an installed copy of troupe.
set -Eeuo pipefail

prefix=$1 here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/work_directory.sh
source "$here/../../../tests/work_directory.sh"
pids=() # `troupe run` ends its nodes by itself.
trap 'echo "failed: $BASH_COMMAND" >&2' ERR
PATH=$prefix/bin:$PATH
cd "$work"

troupe-mpicc -c "$here/mpi/standard.c"
troupe-mpicc standard.o -o standard
./standard
troupe-mpiexec -n 8 ./standard
troupe-mpiexec -np 2 ./standard threads

cmake -S "$here/mpi" -B . -G Ninja -DMPI_HOME="$prefix/lib/troupe/mpi" >/dev/null
cmake --build .
[[ $(troupe run -n 3 ./survivor | uniq) == '300, restored 4 bytes' ]]

# build STATEMENT COMPILER...: builds a.out. Its unused function calls what troupe lacks.
build() {
  "${@:2}" -Wall -Wextra -pedantic -Werror - <<<"#include <mpi.h>
    #define W MPI_COMM_WORLD
    int x[2];
    void Unused(MPI_File* file) { MPI_File_read_all_end(*file, x, 0); }
    void (*unused_table)(MPI_File*) = Unused;
    int* used_table = x;
    int main(void) { MPI_Init(0, 0); MPI_Comm_rank(W, used_table); $1; return MPI_Finalize(); }"
}
# fails ERROR COMMAND...
fails() { ! "${@:2}" >log 2>&1 && grep -qF -- "$1" log || ! cat log; }

fails MPI_Win_fence__troupe_has_no_one_sided_calls build 'MPI_Win_fence(0, 0)' troupe-mpicc -xc
build 'MPI_Win_fence(0, 0)' troupe-mpicxx -xc++ -std=c++98 -DTROUPE_MPI_FAIL_LATE
fails MPI_Win_fence__troupe_has_no_ ./a.out
# refuses STATEMENT ERROR
refuses() { build "$1" troupe-mpicc -xc -std=c89 && fails "$2" ./a.out; }
refuses 'MPI_Send(x, 1, MPI_INT, 2, 0, W)' "MPI_Send() got the rank 2, but it must be from 0 to 0"
refuses 'MPI_Barrier((MPI_Comm)x)' "MPI_Barrier() got a freed or unknown communicator"
refuses 'MPI_Scan(x, x + 1, 1, MPI_FLOAT, MPI_BOR, W)' "got an operation that is not defined for MPI_FLOAT"
refuses 'MPI_Sendrecv(x, 2, MPI_INT, 0, 0, x, 1, MPI_INT, 0, 0, W, 0)' "has room for 4 bytes, but rank 0"
refuses 'MPI_Finalize()' "must be called between MPI_Init() and MPI_Finalize()"
build 'return 0' troupe-mpicc -xc
fails "exited with code 0 before MPI_Finalize()" troupe run -n 1 ./a.out
build 'if (*x) MPI_Barrier(W)' troupe-mpicc -xc
fails 'in Barrier(), but that rank has finished' troupe run -n 2 ./a.out
# A barrier behind 320 MiB of messages that nobody receives yet.
build 'while (*x && x[1]++ < 40000) { static char b[8192]; MPI_Send(b, 8192, MPI_CHAR, 0, 0, W); }
  MPI_Barrier(W)' troupe-mpicc -xc
troupe run -n 2 --wait-limit 60s ./a.out
# A rank that only polls must take in the large message before the one that it wants.
build 'if (*x) { static char b[99999]; MPI_Send(b, 99999, MPI_CHAR, 0, 0, W); MPI_Send(b, 0, MPI_CHAR, 0, 1, W); }
  while (!*x) MPI_Iprobe(1, 1, W, x, 0)' troupe-mpicc -xc
timeout 60 troupe run -n 2 ./a.out
troupe-mpicxx -xc++ - <<<'#include <mpi.h>
  struct Last { ~Last() { MPI_Finalize(); } } last;
  int main() { MPI_Init(0, 0); }'
troupe run -n 4 ./a.out
build 'MPI_Finalize(); __builtin_abort()' troupe-mpicc -xc
fails 'after MPI_Finalize(), rank 0' troupe run -n 1 ./a.out
troupe-mpicc "$here/mpi/diary.c" -o diary
troupe run -n 1 ./diary
[[ $(<steps) == "$(seq 10)" ]]
fails 'the numbers of saved steps must rise' troupe run -n 1 ./diary late
build 'int64_t step; MPIX_Restore(&step); MPIX_Protect(0, x, 4); MPIX_Save(1)' troupe-mpicc -xc
[[ $(./a.out 2>&1) == *"unless it protects each id before MPIX_Restore()"* ]]
# However a program links libstdc++, its streams are flushed, or the run fails.
troupe-mpicxx -c "$here/mpi/stream.cc"
troupe-mpicc stream.o -lstdc++
troupe run -n 1 ./a.out
# shellcheck disable=SC2046
cc stream.o -lstdc++ $(troupe-mpicc -showme:link)
fails 'that MPIX_Save() cannot flush' troupe run -n 1 ./a.out
troupe-mpicxx stream.o -static-libstdc++ -s
fails 'that MPIX_Save() cannot flush' troupe run -n 1 ./a.out
# Buffered sends take time in proportion to their number.
build 'static char b[1 << 26]; MPI_Buffer_attach(b, sizeof b);
  for (int i = 0; i < 300000; ++i) MPI_Bsend(x, 1, MPI_INT, !*x, 0, W);
  for (int i = 0; i < 300000; ++i) MPI_Recv(x + 1, 1, MPI_INT, !*x, 0, W, 0)' troupe-mpicc -xc
timeout 60 troupe run -n 2 ./a.out
# A thread that waits for input holds up neither a step nor the end.
troupe-mpicxx -xc++ - <<<'#include <mpi.h>
  #include <unistd.h>
  #include <cstdio>
  #include <thread>
  int main() {
    int ends[2];
    FILE* in = pipe(ends) == 0 ? fdopen(*ends, "r") : nullptr;
    std::thread reader(fgetc, in);
    while (ftrylockfile(in) == 0) funlockfile(in);
    MPI_Init(0, 0), MPIX_Save(1), MPI_Finalize();
    close(ends[1]), reader.join();
  }'
timeout 60 ./a.out
