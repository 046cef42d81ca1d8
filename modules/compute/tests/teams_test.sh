#!/usr/bin/env bash
# teams_test.sh TROUPE BIN ROOT: runs each team sample twice, and kills a node with ranks during the
# second run. Both runs must give the same result and the same picture. Each sample checks its
# result against the published value by itself.
set -Eeuo pipefail

command=$1 bin=$2 data=$3/modules/compute/samples/learning/data
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
pids=() # `troupe run` ends its nodes by itself.
trap 'echo "failed: $BASH_COMMAND" >&2; tail -n 20 "$work/log" >&2' ERR

# check PROGRAM RANKS STEP PAUSE [ARGUMENT]...: the kill comes when STEP is saved. PAUSE is
# such that the rest of the run takes most of a second.
check() {
  local name=$1 program=$bin/troupe-$1 ranks=$2 step=$3 pause=$4
  shift 4
  local run=("$command" run -n "$ranks") calm killed
  calm=$("${run[@]}" "$program" "$@" --picture "$work/calm.svg" 2>"$work/log")
  [[ $calm == *' = '* ]]
  # On a busy machine, the team may finish before the kill. Then it gets longer pauses.
  for pause in "$pause" $((pause * 4)) $((pause * 16)); do
    killed=$("${run[@]}" --kill-after-step "$step" "$program" "$@" --pause "$pause" \
      --picture "$work/killed.svg" 2>"$work/log")
    grep -q 'finished after .* 0 restarts' "$work/log" || break
  done
  grep -q 'the team starts again from step [1-9]' "$work/log"
  diff <(echo "$calm") <(uniq <<<"$killed") # A late kill lets an MPI program print twice.
  grep -q '</svg>' "$work/killed.svg"
  cmp "$work/calm.svg" "$work/killed.svg"
  rm "$work"/*.svg
  echo "$name, $ranks ranks: $killed"
}

# refuses ERROR ARGUMENT...: the run must fail with this error.
refuses() {
  local error=$1 code=0
  shift
  "$command" run "$@" 2>"$work/log" || code=$?
  ((code == 1))
  grep -qF -- "$error" "$work/log"
}

check heat 8 300 50
check stencil 5 5 40
check ep 4 4 50
check is 7 3 80
check cg 6 4 50
check mg 7 1 200
check ft 5 2 150
check digits 3 60 50 --data "$data/digits.csv"
check kmeans 8 1 300 --data "$data/iris.csv"

# A wrong result fails the team.
sed '1s/^5.1/5.2/' "$data/iris.csv" >"$work/other.csv"
refuses 'wrong result: sum of squares' "$bin/troupe-kmeans" --data "$work/other.csv"
refuses "got '--pause soon'" "$bin/troupe-heat" --pause soon
refuses 'iris.csv:1: expected a line of 65 numbers' "$bin/troupe-digits" --data "$data/iris.csv"
