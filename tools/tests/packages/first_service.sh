#!/usr/bin/env bash
# first_service.sh [CMAKE_ARGUMENT...]: goes from an installed troupe to a service that survives
# kill -9, as docs/guide/install.md says, and prints the time of each step. The project stays
# in the folder `shop`. As root, it also runs the files of the project's image, without a container.
set -euo pipefail

# step NAME COMMAND...: runs a command, and prints the seconds that it took. Prints the output of
# the command if it fails.
step() {
  local name=$1 start=$EPOCHREALTIME
  shift
  "$@" >step.log 2>&1 </dev/null || { cat step.log; echo "failed: $name: $*"; exit 1; }
  local tenths=$(((${EPOCHREALTIME/./} - ${start/./}) / 100000))
  echo "$((tenths / 10)).$((tenths % 10)) s  $name"
}
adds_up_to() { troupe call Counter/visits add '{"by": 5}' | grep "\"value\": *$1}"; }

SECONDS=0
step "troupe new" troupe new shop
cd shop
step "cmake" cmake -B build "$@"
step "build" cmake --build build --parallel 2

port=$((20000 + $$ % 10000))
export TROUPE_NODES=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
trap 'kill -9 $(jobs -p) 2>/dev/null || true' EXIT
for i in 1 2 3; do
  build/shop --name n$i --listen 127.0.0.1:$((port + i)) --join "$TROUPE_NODES" 2>build/n$i.log &
done
step "three nodes answer" adds_up_to 5
disown $!
kill -9 $!
step "they answer after kill -9" adds_up_to 10
echo "$SECONDS s from the installed package to that answer"

step "tests of the project" ctest --test-dir build --output-on-failure --no-tests=error
step "the files of its image" cmake --build build --target image
((EUID == 0)) || exit 0
for program in /node /usr/bin/troupe; do
  step "$program runs among them" env LD_LIBRARY_PATH=/lib "$(command -v chroot)" build/image/root $program --version
done
