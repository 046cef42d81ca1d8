#!/usr/bin/env bash
# files_test.sh TROUPE PROGRAM [CASE...]: whatever happens to a run of files_program.cc, its named
# files must equal those of an undisturbed run. TROUPE_SEEDS=A..B sets the random faults.
source "$(dirname "$0")/lib.sh"
await_seconds=120 # Each saved step waits for the disk.

prepare() {
  rm -rf files steps at.* rarely
  mkdir files
  echo "from an earlier run" >files/shared
}
prepare
run 0 -n 2 "$program"
mv files expected
[[ $(wc -l <expected/shared) == 201 ]] || fail "lines are missing"

# start ARGUMENT...: the run cannot end before finish is called.
start() {
  touch hold
  "$troupe" run -n 2 "$@" "$program" ${habit:+"$habit"} >"$out" 2>"$err" &
  launcher=$!
}
exits() {
  local code=0
  rm -f hold
  wait "$launcher" 2>/dev/null || code=$?
  ((code == $1)) || fail "exit code $code, not $1"
}
finish() {
  exits 0
  diff -r expected files >"$out" || fail "other files"
}
pid_of_rank() { sed -n "s/^rank $1 is //p" "$err" | tail -n 1; }
starts() { (($(grep -c "^begins at" "$err") >= $1)); }
family() {
  local child
  echo "$1"
  for child in $(children_of "$1"); do family "$child"; done
}
# The keeper of a node, and all below it.
machine_of() { family "$(sed -n 's/^PPid:\s*//p' "/proc/$(pid_of "$1")/status")"; }

survives_random_kills_and_evictions() {
  local seed victims
  for ((seed = ${seeds%..*}; seed <= ${seeds#*..}; ++seed)); do
    RANDOM=$seed case="seed $seed"
    prepare
    start
    await test -e at.$((RANDOM % 15 * 10))
    sleep "0.0$((RANDOM % 5))"
    case $((seed % 3)) in
      0) victims=$(pid_of_rank $((RANDOM % 2))) ;;
      1) victims=$(pid_of n$((RANDOM % 2 + 1))) ;;
      2) victims=$(machine_of n$((RANDOM % 2 + 1))) ;;
    esac
    # shellcheck disable=SC2086
    kill -$((seed % 2 ? 9 : 15)) $victims 2>/dev/null || true
    finish
  done
}

starts_from_the_beginning_without_a_step() {
  prepare
  touch rarely
  start --save-dir steps
  await test -e at.70
  kill -9 "$(pid_of_rank 1)"
  await starts 2
  kill -9 "$launcher"
  exits 137
  await nothing_left
  start --save-dir steps --resume
  finish
  says "begins at step 0"
}

nodes() { echo "$(pid_of n1) $(pid_of n2) $(pid_of n3)"; }

# The program saves only when it is asked to. Its step is so long that nodes would have the time to
# drain, after which none would take a checkpoint.
uses_the_notice_of_an_eviction() {
  local whom
  for whom in "pid_of n2" "echo \$launcher" nodes "family \$launcher"; do
    prepare
    touch rarely
    start --save-dir steps
    await test -e at.150
    # shellcheck disable=SC2046
    kill -TERM $(eval "$whom")
    await grep -q "n2 has got SIGTERM, and leaves\|SIGTERM: the team stops" "$err"
    sleep 0.5
    rm hold
    if [[ $whom != *n2 ]]; then
      exits 143
      says "the team has stopped after step [1-9]"
      start --save-dir steps --resume
    fi
    finish
    says "begins at step [1-9]"
  done
}

a_finished_run_is_not_resumed() {
  prepare
  start --save-dir steps --resume
  finish
  start --save-dir steps --resume
  finish
  says "has already finished"
  run 0 -n 2 --save-dir steps --resume echo another
  prints $'another\nanother'
  run 0 -n 2 --save-dir steps echo another
  prints $'another\nanother'
}

warns_of_the_output_of_an_abandoned_run() {
  prepare
  start --save-dir steps
  await test -e at.10
  kill -INT "$launcher"
  exits 130
  rm -r steps files/raw.*
  run 0 -n 2 "$program"
  says "files/shared may have output of a run that has not finished"
}

a_rank_that_wakes_up_late_writes_nothing() {
  prepare
  start
  await test -e at.50
  local frozen
  frozen=$(machine_of n2)
  # shellcheck disable=SC2086
  kill -STOP $frozen
  await starts 2
  # shellcheck disable=SC2046
  kill -CONT $(tail -n 1 <<<"$frozen")
  await grep -q "^State:.*Z" "/proc/$(tail -n 1 <<<"$frozen")/status"
  # shellcheck disable=SC2086
  kill -CONT $frozen 2>/dev/null || true
  finish
}

# The program fences itself, because no test can pause a rank without a signal.
a_rank_that_is_fenced_opens_no_file() {
  prepare
  habit=is-fenced start
  finish
  says "has lost the journal"
}

# The loop writes a line before it saves: at step 60 by itself, or else because it is asked to.
a_loop_may_save_at_its_top() {
  prepare
  habit=saves-at-top start
  await test -e at.70
  kill -9 "$(pid_of_rank 1)"
  finish
  says "begins at step [1-9]"

  prepare
  touch rarely
  habit=saves-at-top start
  await test -e at.10
  kill -TERM "$(pid_of_rank 1)"
  await test -e at.150
  kill -9 "$(pid_of_rank 1)"
  finish
  says "begins at step [1-9]"
}

a_program_that_stops_early_has_not_finished() {
  local way
  for way in handles-sigterm stops-when-asked; do
    prepare
    habit=$way start
    await test -e at.30
    kill -TERM "$(pid_of_rank 1)"
    finish
    says "does not count as finished"
  done
}

# A team that has finished empties the directory, and its cluster may be lost before it says so.
a_resumed_run_remembers_its_files_without_the_directory() {
  prepare
  start --save-dir steps
  await test -e at.30
  kill -9 "$launcher"
  exits 137
  await nothing_left
  start --save-dir steps --resume
  await test -e at.150
  await starts 1
  kill -STOP "$(pid_of n1)" "$(pid_of n2)" "$(pid_of n3)"
  rm -r steps/*
  kill -9 "$(pid_of n1)" "$(pid_of n2)" "$(pid_of n3)"
  finish
  says "begins at step 0"
}

fails_if_a_compressed_file_is_open_at_a_step() {
  prepare
  run 1 -n 2 "$program" compresses
  says "the state of its compressor"
}

fails_if_a_file_cannot_be_set_back() {
  local harm
  for harm in "rm files/raw.1:has only 0 of its" "sed -i 5s/./x/ files/raw.1:have changed since then" "true:may only grow"; do
    prepare
    habit=$([[ $harm != true* ]] || echo truncate) start
    await test -e at.150
    ${harm%:*}
    kill -9 "$(pid_of_rank 0)"
    await grep -q "starts again\|has failed" "$err"
    exits 1
    says "${harm#*:}"
  done
}

run_cases "$@"
