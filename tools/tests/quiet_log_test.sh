#!/usr/bin/env bash
# quiet_log_test.sh TROUPE PROGRAM DURABLE_PROGRAM: nodes that start, join, restart and stop in the
# normal way log no warning, and each line begins with the date and the time of day.
set -euo pipefail

command=$1 in_memory=$2 durable=$3
pids=()
source "$(dirname "$0")/../../tests/work_directory.sh"
trap 'tail -n 20 "$work"/*.log >&2' ERR

# An address of its own keeps this test from the ports of others.
host=127.35.$(($$ / 250 % 250)).$(($$ % 250 + 1))
three=(--join "$host:7101,$host:7102,$host:7103" --expect 3)

start() {
  local i=$1 disk=()
  [[ $program != "$durable" ]] || disk=(--data-dir "$data/$i")
  "$program" --name "n$i" --listen "$host:710$i" --shards 16 --workers 1 "${disk[@]}" "${@:2}" \
    >>"$work/n$i.log" 2>&1 &
  pids[i]=$!
}
stop() {
  for i; do kill "${pids[i]}"; done
  for i; do wait "${pids[i]}" && unset 'pids[i]' || return; done
}
await_up() {
  for _ in {1..300}; do
    [[ $("$command" status --nodes "$host:7101" --json 2>&1 || true) != *"\"healthy\":true,\"nodes_up\":$1,"* ]] ||
      return 0
    sleep 0.1
  done
  return 1
}
failed=0
was_quiet() {
  # A busy machine may hold up a node, and the node is right to say so.
  if grep -hvE '^[0-9]{4}-[0-9-]{5}T[0-9:]{8}\.[0-9]{3}Z info |no processor time|was paused|a slow node' "$work"/*.log; then
    echo "^ ${program##*/}: $1"
    failed=1
  fi
  truncate -s 0 "$work"/*.log
}

for program in "$in_memory" "$durable"; do
  data=$(mktemp -dp "$work")
  for time in first second; do
    start 1; await_up 1; stop 1
    was_quiet "one node, for the $time time"
  done

  data=$(mktemp -dp "$work")
  start 1 "${three[@]}"; sleep 2; start 2 "${three[@]}"; sleep 2; start 3 "${three[@]}"; await_up 3
  was_quiet "three nodes start, seconds apart"
  stop 2; start 2 "${three[@]}"; await_up 3
  was_quiet "one restarts"
  start 4 --join "$host:7101"; await_up 4
  "$command" remove-node n4 --yes --nodes "$host:7101" &>/dev/null
  stop 4; await_up 3
  was_quiet "a fourth joins and leaves"
  stop 1 2 3
  was_quiet "all stop at once"
  start 3 "${three[@]}"; sleep 2; start 2 "${three[@]}"; sleep 2; start 1 "${three[@]}"; await_up 3
  was_quiet "all start again"
  stop 1; stop 2; stop 3
  was_quiet "all stop, one after the other"

  data=$(mktemp -dp "$work")
  start 2 --join "$host:7101"; sleep 1; start 1; await_up 2; stop 2; stop 1
  was_quiet "a node starts before the one that it joins"
done
exit $failed
