#!/usr/bin/env bash
# mpi_test.sh PREFIX: builds and runs programs of MPICH and Open MPI in C, Fortran and Python, with a
# build or an installed copy of troupe.
set -Eeuo pipefail

prefix=$(realpath "$1") here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/work_directory.sh
source "$here/../../../tests/work_directory.sh"
pids=() # `troupe run` ends its nodes by itself.
trap 'echo "failed: $BASH_COMMAND" >&2; tail -n 20 "$work/log" >&2' ERR
export PATH=$prefix/bin:$PATH PYTHONPATH=$prefix/lib/troupe/mpi/python PYTHONDONTWRITEBYTECODE=1
export OMPI_MCA_pml=ob1 # Spares the search for fast networks.
python=/usr/bin/python3 # It has Debian's mpi4py.
cd "$work"
exec </dev/null

# fails ERROR COMMAND...
fails() { ! "${@:2}" >log 2>&1 && grep -qF -- "$1" log; }
# build STATEMENT COMPILER...: builds a.out.
build() {
  "${@:2}" -xc - <<<"#include <mpi.h>
    int x[2];
    int main(void) { MPI_Init(0, 0); MPI_Comm_rank(MPI_COMM_WORLD, x); $1; return MPI_Finalize(); }"
}
# walks COMMAND...: a sample of the guide writes the same file although a node dies.
walks() {
  troupe run -n 2 --quiet --output calm "$@"
  troupe run -n 2 --kill-after-step 100 "$@" 2>log
  grep -q 'starts again from step [1-9]' log
  (($(wc -l <walk.csv) == 401))
  cmp calm/walk.csv walk.csv
}

for mpi in mpich openmpi; do
  export TROUPE_MPI=$mpi
  # A program that knows nothing of troupe gives what it gives under the MPI's own launcher.
  mkdir $mpi $mpi.own
  mpicc.$mpi "$here/mpi/standard.c" -o plain
  troupe-mpiexec -n 2 --wdir $mpi "$work/plain" 2>log
  grep -q "rank 1 of 2" log
  OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 OMPI_MCA_rmaps_base_oversubscribe=1 \
    mpiexec.$mpi -n 2 -wdir $mpi.own "$work/plain" 2>log
  diff -r $mpi $mpi.own

  build 'if (*x) puts("last words"), MPI_Abort(MPI_COMM_WORLD, 7)' mpicc.$mpi -include stdio.h
  code=0
  troupe run -n 2 ./a.out >log 2>&1 || code=$?
  ((code == 7))
  grep -q "last words" log
  grep -q "rank 1 .* MPI_Abort() with the code 7" log

  troupe-mpif90 -c "$here/../samples/walk/walk.f90"
  troupe-mpif90 walk.o -o walk
  walks ./walk
done

export TROUPE_MPI=mpich
troupe-mpicc "$here/../samples/walk/walk.c" -o walk
walks ./walk
# Without its variables, each rank takes itself for the whole world.
fails "its MPI_COMM_WORLD has the size 1, but the team has 2 ranks" troupe run -n 2 env -u PMI_FD ./walk
build '' mpicc.mpich
fails "each has run as a world of one" troupe run -n 2 env -u PMI_FD ./a.out
build 'return 0' mpicc.mpich
fails "exited with code 0 before MPI_Finalize()" troupe run -n 1 ./a.out
build 'MPIX_Protect_file("rows")' troupe-mpicc 2>log
grep -q "call MPIX_Enter_output" log
fails "it names the file rows, but single files are no longer named" troupe run -n 1 ./a.out
build 'MPIX_Save(2); MPIX_Save(1)' troupe-mpicc -std=c89 -Wall -Wextra -pedantic -Werror
fails "the numbers of saved steps must rise" troupe run -n 1 ./a.out
TROUPE_MPI=none fails "there is no mpicc.none" troupe-mpicc -c "$here/mpi/standard.c"

for mpi in mpich openmpi; do
  TROUPE_MPI=$mpi cmake -S "$here/mpi" -B cmake.$mpi -G Ninja -DMPI_HOME="$prefix/lib/troupe/mpi" >log
  cmake --build cmake.$mpi >log
  [[ $(troupe run -n 2 cmake.$mpi/survivor 2>log | uniq) == '100, restored 4 bytes' ]]
done

[[ $(troupe run -n 4 --quiet $python -c 'from mpi4py import MPI
print(MPI.COMM_WORLD.allreduce(1), MPI.COMM_WORLD.Split_type(MPI.COMM_TYPE_SHARED).size)' | uniq -c | xargs) == "4 4 4" ]]
walks $python "$here/../samples/walk/walk.py"
troupe run -n 2 --quiet --output calm $python "$here/mpi/hdf5_program.py"
DIE=2 troupe run -n 2 --rehearse $python "$here/mpi/hdf5_program.py" 2>log
grep -q "the rehearsal has passed" log
grep -q "starts again from step [12]0 (restart 3)" log
cmp calm/field.h5 field.h5
