#!/usr/bin/env bash
# run_test.sh TROUPE PROGRAM PLAIN_NODE [CASE...]: tests `troupe run` with real processes. PROGRAM is
# run_program.cc, and PLAIN_NODE is a node that is no troupe::Program.
plain_node=$(realpath "$3")
source "$(dirname "$0")/lib.sh"
source "$tests/false_ssh.sh"
shift

# start ARGUMENT...: starts a run that lasts until finish is called. Returns once the team has saved
# a step, because the launcher reacts to an earlier death in other ways.
start() {
  rm -f end saved skipped
  : >"$err"
  "$troupe" run "$@" "$program" end >"$out" 2>"$err" &
  launcher=$!
  await grep -q "node n3.*: pid" "$err"
  await test -e saved
}
finish() {
  touch end
  wait "$launcher" || fail "exit code $?"
  prints "the sum is right"
}

forwards_output_and_arguments() {
  WORD=here run 0 -n 4 --team echo "$program" 'two words' '' --help "it's"
  [[ $(tail -n 1 "$out") == "4 ranks, here <two words> <> <--help> <it's>" ]] || fail "wrong result"
  [[ $(grep -c 'out [0-3]$' "$out") == 4 && $(grep -c '^err [0-3]$' "$err") == 4 ]] || fail "lost lines"
  grep -q unfinished "$out" || fail "the unfinished line is lost"
  says "node n1: pid [0-9]+, address 127.0.0.1:[0-9]+, ranks 0-1"
  run 0 --quiet --team flood "$program"
  [[ $(sort "$out" | uniq -c | tr -s ' abc') == $' 2000 a\n 2000 b\n 2000 c' ]] || fail "mixed lines"
  [[ ! -s $err ]] || fail "not quiet"
}

ends_well_though_its_node_is_late() {
  run 0 -n 1 --team unwatched "$program"
}

survives_planned_kills() {
  run 0 -n 5 --kill-after-step 10 --kill-after 0s "$program" never 2
  prints "the sum is right"
  says "died: it got SIGKILL"
  says "the team starts again from step [1-9][0-9]+ \(restart 1\)"
  says "node n1 starts again: pid [0-9]+"
  says "the run has recovered: all actors and step [0-9]+ have their replicas"
  says "\(restart 2\)"
}

survives_the_death_of_each_node() {
  start
  local pid deaths=0
  for node in n3 n1 n2; do
    pid=$(pid_of $node)
    [[ $node != n2 ]] || read -r _ _ _ pid _ < <(sed 's/(.*)/name/' "/proc/$pid/stat") # Its keeper.
    kill -9 "$pid"
    await recovered $((++deaths))
  done
  finish
}

reports_no_recovery_before_a_new_step() {
  start
  touch no-saves
  await test -e skipped
  kill -9 "$(pid_of n3)"
  await grep -q "step [0-9]* may still lack a replica" "$err"
  ! recovered 1 || fail "the step is called safe"
  rm no-saves
  await recovered 1
  finish
}

survives_two_deaths_at_once() {
  start --replicas 3
  await grep -q "node n5: pid" "$err"
  kill -9 "$(pid_of n1)" "$(pid_of n2)"
  await recovered 1
  finish
}

# Kills a node or a keeper at a random moment of the start. TROUPE_SEEDS=A..B sets the seeds.
survives_kills_during_the_start() {
  local seed keepers victim
  for ((seed = ${seeds%..*}; seed <= ${seeds#*..}; ++seed)); do
    RANDOM=$seed
    rm -f end
    "$troupe" run -n 4 "$program" end >"$out" 2>"$err" &
    launcher=$!
    keepers=() victim=
    while ((${#keepers[@]} < 3)) && kill -0 "$launcher"; do
      read -ra keepers <<<"$(children_of "$launcher")"
    done
    local keeper=${keepers[RANDOM % 3]}
    while [[ -z $victim ]] && kill -0 "$launcher"; do
      read -r victim <<<"$(children_of "$keeper")"
    done
    ((seed % 4 != 0)) || victim=$keeper
    sleep "$(printf '0.%03d' $((seed == 1 ? 0 : RANDOM % 100)))"
    kill -9 "$victim"
    finish
  done
}

starts_again_only_after_a_kill() {
  # Node n1 is killed in the first start, and its keeper in the second.
  cat >victim <<'END'
#!/bin/sh
if [ "$1" = --name=n1 ]; then
  mkdir first 2>/dev/null && kill -TERM $$
  mkdir second 2>/dev/null && kill -9 $PPID && exec sleep 60
fi
exec "./my program" "$@"
END
  # shellcheck disable=SC2016
  printf '#!/bin/sh\nkill -$SIGNAL $$\n' >doomed
  chmod +x victim doomed
  run 0 --team echo --as node ./victim
  says "node n1 .* died: it got SIGTERM while it started; all nodes start again"
  says "node n1 is lost: .*; all nodes start again"
  SIGNAL=9 run 1 --as node ./doomed
  says "nodes were killed in each of 10 starts"
  SIGNAL=11 run 1 --as node ./doomed
  says "got SIGSEGV while it started: ./doomed has crashed"
  ! grep -q "start again" "$err" || fail "a crash was retried"
}

starts_again_after_a_kill_behind_a_shell() {
  printf '#!/bin/sh\nmkdir killed 2>/dev/null && exit 137\nexec ssh "$@"\n' >killed_ssh
  chmod +x killed_ssh
  run 0 --private-network --hosts a,b,c --ssh ./killed_ssh --team echo "$program"
  says "exited with code 137; all nodes start again"
}

waits_for_a_keeper_that_is_slower_than_its_node() {
  cat >slow_ssh <<'END'
#!/usr/bin/env bash
ssh "$@" | while IFS= read -r line; do
  [[ $line != started* ]] || sleep 1
  printf '%s\n' "$line"
done
END
  chmod +x slow_ssh
  run 0 --private-network --hosts a,b,c --ssh ./slow_ssh --team echo "$program"
  says "node n3 on c: pid [0-9]+"
}

removes_the_keys_after_a_failed_restart() {
  printf '#!/bin/sh\ntest -e broken || exec "./my program" "$@"\nexit 3\n' >fragile
  chmod +x fragile
  program=./fragile start --as node --private-network --hosts a,b,c
  await no_files
  touch broken
  kill -9 "$(pid_of n3)"
  await grep -q "died: it exited with code 3" "$err"
  await no_files
  finish
}

names_the_launcher_if_started_alone() {
  ! "$program" 160 2>"$err" || fail "a node has taken an argument of the ranks"
  says "troupe run -n RANKS ./my program"
  TROUPE_LISTEN=127.0.0.1:0 "$program" 2>"$err" &
  await grep -q listening "$err"
  kill $!
  says "troupe run -n RANKS"
}

shares_a_machine_and_ports() {
  local ports=$((21000 + $$ % 500 * 10))
  ports=$ports-$((ports + 9))
  start --ports "$ports"
  "$troupe" run --ports "$ports" --nodes-here 1 --team echo "$program" >"$work/second" 2>&1 ||
    fail "$(<"$work/second")"
  local port
  port=$(address_of n1)
  port=${port#*:}
  ! "$troupe" run --ports "$port-$port" "$program" 2>"$work/second" || fail "a port is used twice"
  grep -q "found no free port at" "$work/second" || fail "$(<"$work/second")"
  finish
}

reports_failures_of_the_program() {
  run 1 --team throw "$program"
  says "the team has failed: .*out of luck"
  run 1 --team none "$program"
  says "none"
  run 139 --team crash "$program" all
  run 139 --team crash "$program" one
  says "the team has failed: .*rank 0"
}

knows_a_stripped_program() {
  strip -o stripped "$program"
  run 0 --team echo ./stripped
}

gives_up_when_the_cluster_is_lost_too_often() {
  start --restarts-max 0
  kill -9 "$(pid_of n1)" "$(pid_of n2)" "$(pid_of n3)"
  ! wait "$launcher" || fail "exit code 0"
  says "the cluster is lost, because .*; last of all, node .* died"
}

refuses_other_programs() {
  run 1 --as node ./missing
  says "cannot start ./missing: No such file"
  run 1 --as node false
  says "died: it exited with code 1 while it started"
  printf '#!/bin/sh\nsleep 60\n' >sleeper
  chmod +x sleeper
  run 1 --start-limit 1s --as node ./sleeper
  says "does not listen at .* a troupe::Program"
  run 1 --as node "$plain_node"
  says "exited with code 2 while it started: is .* a troupe::Program"
  run 2 -n 0 "$program"
  run 2 --hostfile missing "$program"
}

uses_ssh_with_certificates() {
  printf 'a slots=2\nme@b slots=1 # comment\n' >hosts
  WORD="a 'b'" run 0 --private-network --hostfile hosts --env WORD --team echo "$program"
  [[ $(tail -n 1 "$out") == "3 ranks, a 'b'" && -e $work/ssh.me@b ]] || fail "wrong result"
  start --private-network --hosts a,b,c
  ! "$troupe" status --json --nodes "$(address_of n1)" >/dev/null 2>&1 || fail "the nodes are open"
  await no_files
  finish
  # shellcheck disable=SC2016
  printf '#!/bin/bash\nstat -c "mode %%a" "${*: -1}"\n' >looker
  chmod +x looker
  run 1 --private-network --hosts a --as node ./looker
  grep -q "mode 700" "$out" || fail "the keys are open"
  "$troupe" certs certs >/dev/null
  start --private-network --hosts a,b,c --certs certs
  "$troupe" status --json --certs certs/client --nodes "$(address_of n1)" >/dev/null || fail "no status"
  finish
}

survives_the_loss_of_a_machine() {
  start --private-network --hosts a,b,c
  touch "$work/down.b"
  kill -9 "$(<"$work/ssh.b")"
  await grep -q "node n2 on b cannot be reached" "$err"
  says "node n2 on b is lost"
  rm "$work/down.b"
  await recovered 1
  says "node n2 on b starts again"
  finish
}

names_a_machine_that_fails() {
  touch "$work/down.gone"
  run 1 --private-network --hosts a,gone,c "$program"
  says "node n2 on gone cannot be reached: .*No route to host"
  run 1 --private-network --hosts a,b,hung --start-limit 2s "$program"
  says "node n3 on hung got no answer from its machine"
  run 1 --private-network --hosts a --ssh "printf 'troupe-keeper\t0\n'; cat >/dev/null #" "$program"
  says "another version of the command troupe"
}

uses_slurm() {
  SLURM_JOB_NODELIST='c[08-10],gpu' SLURM_TASKS_PER_NODE='2(x3),1' run 0 --private-network --insecure --team echo "$program"
  [[ $(tail -n 1 "$out") == "7 ranks, unset" ]] || fail "wrong result"
  says "node n3 on c10: .* ranks 4-5"
  grep -q -- "--nodelist=c09 --no-kill --kill-on-bad-exit=0" "$work/srun" || fail "wrong srun"
}

leaves_nothing_after_a_signal() {
  for signal in INT TERM HUP KILL; do
    start --private-network --hosts a,localhost,c
    kill -$signal "$launcher"
    ! wait "$launcher" 2>/dev/null || fail "exit code 0 after SIG$signal"
    await nothing_left
  done
  "$troupe" run --team flood "$program" 2>"$err" | head -n 1 >"$out" || true
  says "cannot write to the standard output"
}

run_cases "$@"
