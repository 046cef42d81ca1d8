#!/usr/bin/env bash
# walk_test.sh PREFIX: the guide's programs in C and Python write the same file although a node dies.
set -Eeuo pipefail

prefix=$(realpath "$1") here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/work_directory.sh
source "$here/../../../tests/work_directory.sh"
pids=() # `troupe run` ends its nodes by itself.
trap 'echo "failed: $BASH_COMMAND" >&2; cat log >&2' ERR
export PATH=$prefix/bin:$PATH PYTHONPATH=$prefix/lib/troupe/mpi/python:$here/mpi PYTHONDONTWRITEBYTECODE=1
cd "$work"

check() {
  troupe run -n 4 "$@" 2>log
  mv walk.csv calm.csv
  (($(wc -l <calm.csv) == 401))
  troupe run -n 4 --kill-after-step 100 "$@" 2>log
  grep -q 'starts again from step [1-9]' log
  cmp calm.csv walk.csv
}
troupe-mpicc "$here/../samples/walk/walk.c" -o walk
check ./walk
check python3 "$here/../samples/walk/walk.py"
