#!/usr/bin/env bash
# mpi_test.sh TROUPE PROGRAM [CASE...]: tests `troupe run` with plain commands, and with PROGRAM,
# which is mpi_program.cc.
# shellcheck disable=SC2016
source "$(dirname "$0")/mpi_lib.sh"
source "$tests/false_ssh.sh"

runs_plain_commands() {
  run 0 -np 4 --oversubscribe --bind-to none -wdir / pwd
  prints $'/\n/\n/\n/'
  TROUPE_CC=gcc TROUPE_CXX=g++ run 0 -n 1 seq 200000
  seq 200000 | cmp - "$out" || fail "output is lost"
  run 7 -n 1 sh -c 'printf "last words"; exit 7'
  printf "last words" | cmp - "$out" || fail "other output"
  run 2 -wdir missing pwd
  says "there is no directory"
  run 2 --save-dir /dev/null/steps pwd
  says "cannot create /dev/null/steps"
}

passes_exit_codes_on() {
  run 3 -n 4 "$program" exit
  run 4 -n 4 env "$program" abort
  says "the team has failed: rank 1"
  run 5 -n 4 "my program" return <input
  prints "$expected"
}

a_wrapper_may_hide_how_its_rank_has_ended() {
  run 0 -n 4 sh -c '"$0" vanish-once | cat' "$program" <input
  prints "$expected"
  run 139 -n 4 sh -c '"$0" crash | cat' "$program"
  run 1 -n 4 sh -c '"$0" exit | cat' "$program"
  ! grep -q "starts again" "$err" || fail "an exit was taken for a kill"
  run 0 -n 4 sh -c '"$0" late-9 | cat' "$program"
  says "rank 1 .* hides whether it was killed after MPI_Finalize"
  run 139 -n 4 sh -c '"$0" late-11 | cat' "$program"
}

ends_if_a_rank_never_joins_the_others() {
  run 1 -n 4 sh -c '[ "$TROUPE_RANK" = 3 ] || exec "$0"' "$program"
  says "rank 3 .* before MPI_Init.*, which other ranks have called"
}

repeats_a_run_whose_results_a_kill_may_have_cut_off() {
  run 0 -n 4 sh -c '"$0" >"result$TROUPE_RANK" || exit
    [ "$TROUPE_RANK$TROUPE_RESTARTS" != 00 ] || kill -9 $$
    cat "result$TROUPE_RANK"' "$program" <input
  prints "$expected"
  says "may have had results to write"
}

passes_signals_to_the_ranks() {
  cat >listener <<'END'
halt() { echo "rank x holds" >&2; }
trap halt USR1 USR2
trap 'echo saved; kill -9 $$' TERM
halt
while :; do sleep 0.1 & wait; done
END
  start --private-network --hosts a:2,b:2 sh listener
  local signal halts=1 code=0
  for signal in USR1 USR2 USR1; do
    kill -$signal "$launcher"
    await holds $((++halts))
  done
  kill -TERM "$launcher"
  wait "$launcher" || code=$?
  ((code == 143)) || fail "exit code $code"
  prints $'saved\nsaved\nsaved\nsaved'
  ! holds 5 || fail "the ranks have started again"
  rm hold
}

gives_the_input_to_rank_0() {
  head -c 1000000 /dev/urandom >bytes
  run 0 -n 3 cat <bytes
  cmp bytes "$out" || fail "other bytes from a file"
  run 0 --hosts a,b cat < <(cat bytes)
  cmp bytes "$out" || fail "other bytes from a pipe"
  run 0 -n 2 head -n 1 < <(yes)
  prints y
  run 0 -n 1 sh -c 'printf "name? "; read -r name; echo "$name"' < <(await grep -q name "$out"; echo Ann)
  prints "name? Ann"
  run 1 -n 1 --restart-anyway sh -c 'cat >/dev/null; kill -9 $$' < <(yes | head -c 65M)
  says "rank 0 cannot read its input again"
}

reads_a_terminal_only_in_the_foreground() {
  echo 'set -m; ./troupe run -q -n 1 sleep 0.3 & wait $! && ./troupe run -q -n 2 sed "s/^/got /;q"' >session
  echo word | timeout 60 script -qec "bash session" /dev/null >"$out" || fail "exit code $?"
  grep -q "got word" "$out" || fail "the input is lost"
}

restarts_a_program_without_checkpoints_only_if_asked() {
  local once='echo start; [ "$TROUPE_RESTARTS" != 0 ] || kill -9 $$'
  run 137 -n 1 sh -c "$once"
  says "uses no checkpoints, so it was not started again"
  run 0 -n 1 --restart-anyway sh -c "$once"
  prints $'start\nstart'
  # As if it took too much memory.
  run 137 -n 1 --restart-anyway sh -c 'echo start; kill -9 $$'
  prints $'start\nstart'
}

refuses_to_restart_code_that_has_changed() {
  echo 'echo "# more" >>changing.sh; [ "$TROUPE_RESTARTS" != 0 ] || kill -9 $$' >changing.sh
  run 1 -n 1 --restart-anyway sh changing.sh
  says "has changed during the run"
}

a_crash_costs_only_the_rank() {
  run 0 -n 4 "$program" crash-once <input
  prints "$expected"
  says "starts again from step [45]0 \(restart 1\)"
  run 139 -n 4 "$program" crash
  says "the team has failed: .*rank 1"
  says "Misbehave"
  ! grep -q "^troupe: node .* died" "$err" || fail "a node has died"
}

survives_kills_of_a_rank_and_a_node() {
  start sh -c 'setsid "$0"; exit' # No signal to a process group reaches such a rank.
  local rank
  rank=$(pid_of_rank 0)
  ! grep -q "my program" "/proc/$(pid_of n1)/cmdline" || fail "pkill -f would hit the node"
  kill -9 "$(pid_of n1)"
  await holds 2
  await test ! -e "/proc/$rank"
  finish
  start
  kill -9 "$(pid_of_rank 2)"
  await holds 2
  finish
  says "rank 0 begins at step [45]0"
}

survives_a_kill_of_nodes_with_tls() {
  start --private-network --hosts a:2,b:2
  kill -9 "$(pid_of n3)"
  await holds 2
  finish
}

goes_on_from_the_save_dir_in_the_next_run() {
  start --save-dir saved/steps
  await has_saved saved/steps
  local all=("$launcher") i
  for ((i = 0; i < ${#all[@]}; ++i)); do read -ra all <<<"${all[*]} $(children_of "${all[i]}")"; done
  kill -9 "${all[@]}" 2>/dev/null || true
  wait "$launcher" 2>/dev/null || true
  rm hold
  run 1 -n 4 --save-dir saved/steps "$program" <input
  says "of an earlier run: add --resume"
  mkdir -p rebuilt
  { cat "$program"; echo more; } >"rebuilt/my program"
  chmod +x rebuilt/*
  run 1 -n 4 --save-dir saved/steps --resume rebuilt/* <input
  says "another executable"
  run 0 -n 4 --save-dir saved/steps --resume "$program" <input
  prints "$expected"
  says "^troupe: .*step [45]0"
  says "rank 0 begins at step [45]0"
}

starts_a_lost_cluster_on_the_machines_that_answer() {
  start --private-network --hosts a:2,b,c --save-dir steps
  await has_saved steps
  touch "$work"/down.{a,b}
  kill -9 "$(<"$work/ssh.a")" "$(<"$work/ssh.b")"
  await holds 2
  says "the cluster is lost, because .*; all nodes start again"
  says "node n1 on a does not answer"
  says "rank 0 begins at step [45]0"
  rm "$work"/down.*
  await grep -q "node n1 on a starts again" "$err"
  finish
}

starts_without_a_dead_machine_if_the_others_have_room() {
  touch "$work/down.gone"
  run 0 -n 4 --private-network --hosts gone:2,b:2,c:2 "$program" <input
  prints "$expected"
  says "node n1 on gone cannot be reached: .*No route to host"
  run 1 -n 5 --private-network --hosts gone:2,b:2,c:2 "$program"
}

ends_nodes_that_stand_still() {
  start --silence-limit 5s
  kill -STOP "$(pid_of n2)" "$(pid_of n3)"
  await holds 2
  says "it has not answered for 5s .* from the beginning"
  kill -STOP "$(pid_of n1)"
  await grep -q "killing node n1 .* do not hear from it" "$err"
  finish
}

run_cases "$@"
