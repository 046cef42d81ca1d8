#!/usr/bin/env bash
# files_test.sh TROUPE PROGRAM [CASE...]: whatever happens to a run of files_program.cc, its output
# directory must equal that of an undisturbed run, or the run must fail and name the file.
source "$(dirname "$0")/lib.sh"
await_seconds=120 # Each saved step waits for the disk.

# calm WAY: without troupe's launcher, the program writes into its working directory.
calm() {
  rm -rf expected files steps died hold
  mkdir expected
  (cd expected && "../$program" "$1" 2>"$err") || fail "the program fails by itself"
}
same() { diff -r expected files >"$out" || fail "other files for: $*"; }
# killed CODE WAY FLAG...: rank 0 dies at step 37.
killed() {
  calm "$2"
  DIE_AT=37 run "$1" -n 2 --output files "${@:3}" "$program" "$2"
  says "^begins at step [23]0"
}
# start WAY FLAG...: the ranks wait at step 25 until finish is called.
start() {
  calm "$1"
  touch hold
  : >"$err"
  HOLD_AT=25 "$troupe" run -n 2 --output files "${@:2}" "$program" "$1" >"$out" 2>"$err" &
  launcher=$!
  await holds 1
}
holds() { (($(grep -c "^rank . holds" "$err") >= 2 * $1)); }
exits() {
  local code=0
  rm -f hold
  wait "$launcher" 2>/dev/null || code=$?
  ((code == $1)) || fail "exit code $code, not $1"
}
pid_of_rank() { sed -n "s/^rank $1 holds at //p" "$err" | tail -n 1; }
family() {
  local child
  echo "$1"
  for child in $(children_of "$1"); do family "$child"; done
}
# The keeper of a node, and all below it.
machine_of() { family "$(sed -n 's/^PPid:\s*//p' "/proc/$(pid_of "$1")/status")"; }

a_restart_gives_the_files_of_an_undisturbed_run() {
  for way in best pipe count large; do
    killed 0 $way
    same $way
    ! grep -q "goes back" "$err" || fail "$way has lost more work than it had to"
  done
}

the_working_directory_is_the_default() {
  calm chdir
  mkdir files
  DIE_AT=37 run 0 -n 2 --wdir files "$home/$program" chdir
  rmdir files/died
  mv files/latest files/out # Only rank 0 changes its directory.
  same chdir
}

files_may_be_renamed_removed_and_linked() {
  calm tidy
  rm expected/input
  mkdir files
  echo precious | tee files/input >expected/input
  DIE_AT=37 run 0 -n 2 --wdir files "$home/$program" tidy
  rmdir files/died
  same tidy
  [[ $(stat -c %a files/private) == 700 ]] || fail "a directory has lost its mode"
}

hard_links_stay_one_file() {
  killed 0 linked
  same linked
  [[ files/rows -ef files/alias && files/rows -ef files/twin ]] || fail "the links are split"
}

a_replay_that_differs_ends_with_an_error_and_both_versions() {
  for way in variable buffer header; do
    killed 1 $way
    says "other bytes than before it: rows from byte [0-9]+ on"
    [[ $(<files/latest) == "step 59" ]] || fail "$way has not run to its end"
    cmp -n "$(stat -c %s files/rows.before-restart)" {expected/rows,files/rows.before-restart} >"$out" ||
      fail "the first version is lost"
  done
  killed 1 top
  says "saves the restored step [23]0 again, but has changed"
}

# idle WAY HOLD STEP: the ranks are killed when STEP is saved, and have written nothing since.
idle() {
  calm "$1"
  touch hold
  : >"$err"
  env "$2=$3" "$troupe" run -n 2 --output files --kill-after-step "$3" "$program" "$1" >"$out" 2>"$err" &
  launcher=$!
  await grep -q "^begins at step $3" "$err"
}

a_restart_with_nothing_to_compare_is_checked_later() {
  idle clock HOLD_AT 23
  exits 1
  says "other bytes than before it: rows from byte"
  idle variable HOLD_BEFORE 20
  exits 1
  says "other bytes than before it: rows from byte"
  idle good HOLD_BEFORE 20
  exits 0
  (($(grep -c "goes back by one checkpoint" "$err") == 1)) || fail "it has not gone back once"
  same good
}

files_that_are_written_once_are_compared() {
  killed 1 snapshots-variable
  says "other bytes than before it: snap[0-9]+ from byte"
  killed 0 snapshots
  same snapshots
  ! grep -q "could not check" "$err" || fail "a warning remains after the check"
  calm snapshots
  DIE_AT=57 run 0 -n 2 --output files "$program" snapshots
  says "the new file part5 differs .* could not check why"
  same snapshots
}

a_compressor_may_close_its_stream_after_the_kill() {
  killed 0 stream
  same stream
  killed 1 stream-variable
  says "other bytes than before it: rows.gz from byte"
}

a_log_with_times_can_be_exempted() {
  killed 0 times --may-differ 'lo?'
  cmp {expected,files}/rows || fail "other rows"
}

a_large_file_that_changes_late_is_named() {
  rm -rf files died
  DIE_AT=37 run 1 -n 2 --output files "$program" large-changed
  says "the output file large cannot be restored: it was changed in place"
}

an_open_file_is_named() {
  for way in open mapped child; do
    run 1 -n 2 --output files "$program" $way
    says "the output file rows(.gz)? is open for writing at MPIX_(Restore|Save)"
  done
  says "written so far are in .*files/current"
  [[ -s files/current/rows ]] || fail "the link leads nowhere"
}

files_outside_the_directory_fail_the_run() {
  run 1 -n 1 "$program" early
  says "the file log is open for writing at .* is not in the output directory"
  run 1 -n 1 --output files "$program" elsewhere
  says "written nothing into the output directory"
}

a_rehearsal_finds_a_forgotten_variable() {
  calm good
  run 0 -n 2 --output files --rehearse "$program"
  says "^begins at step 10"
  says "the rehearsal has passed"
  same good
  run 1 -n 2 --output files --rehearse "$program" variable
  says "at step 20, the output file rows differs after a restart from step 10"
  run 1 -n 2 --output files --rehearse "$program" hidden
  says "at step 20, the memory with the id 0 differs"
}

a_rehearsal_finds_a_file_outside_the_directory() {
  rm -rf files died
  mkdir files
  run 1 -n 2 --wdir files --rehearse "$home/$program" elsewhere
  says "the file rows has changed in the replay, and is not in the output directory"
  run 1 -n 2 --wdir files --rehearse "$home/$program" outside
  says "the file beside has changed in the replay"
  # The run's own log grows there, too.
  err=files/log run 0 -n 2 --wdir files --rehearse --may-differ beside "$home/$program" outside
}

a_rehearsal_does_not_change_the_result() {
  calm final
  run 0 -n 2 --output files --rehearse --save-dir steps "$program" final
  says "the rehearsal has passed"
  same final
}

a_program_that_stops_early_has_not_finished() {
  for way in sigwait handler; do
    start $way
    # shellcheck disable=SC2046
    if [[ $way == sigwait ]]; then kill $(machine_of n1); else kill "$(pid_of_rank 0)"; fi
    rm hold
    exits 0
    says "the team starts again"
    same $way
  done
}

a_stopped_run_is_resumed_with_its_files() {
  PAUSE_US=20000 start count --save-dir steps
  kill "$launcher"
  await grep -q "stops after its next saved step" "$err"
  exits 143
  run 0 -n 2 --output files --save-dir steps --resume --rehearse "$program" count
  says "^begins at step [1-9]"
  ! grep -q "^begins at step 0" "$err" || fail "the rehearsal has dropped the resumed step"
  same count
  run 0 -n 2 --output files --save-dir steps --resume "$program" count
  says "already finished"
  same count
}

a_rank_that_thaws_changes_nothing() {
  start good
  local rank
  rank=$(pid_of_rank 1)
  # Neither a node nor a keeper can end the rank of a frozen machine.
  mapfile -t frozen < <(machine_of n2)
  kill -STOP "${frozen[@]}"
  await holds 2
  rm hold
  await test -e files/rows
  kill -CONT "$rank"
  await grep -qE '^State:\s+Z' "/proc/$rank/status"
  same good
  kill -CONT "${frozen[@]}" 2>/dev/null || true
  exits 0
  same good
}

a_hang_is_noticed() {
  start good --hang-limit 5s
  await grep -q "the ranks seem to hang: they have saved no step for 5s" "$err"
  exits 0
  says "^begins at step 20"
  same good
}

run_cases "$@"
