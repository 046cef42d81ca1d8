#!/usr/bin/env bash
# deployment_test.sh TROUPE PROGRAM CALLER: runs three nodes as docs/guide/deployment.md describes,
# and restarts them one after the other while a client makes calls. No call may fail.
set -euo pipefail

command=$1 program=$2 caller=$3
troupe() { "$command" "$@"; }
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
port=$((20000 + $$ % 10000))
seeds=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
declare -A pids

start() {
  "$program" --name "$1" --listen "127.0.0.1:$((port + ${1#n}))" --join "$seeds" --expect 3 \
    --data-dir "$work/$1" >>"$work/$1.log" 2>&1 &
  pids[$1]=$!
}
stop() {
  kill -TERM "${pids[$1]}"
  wait "${pids[$1]}"
}
whole() { troupe status --nodes "$seeds" --json | grep -q '"healthy":true,"nodes_up":3,'; }
until_whole() { for _ in {1..300}; do whole && return; sleep 0.1; done; return 1; }
show_logs() { tail -n 20 "$work"/*.log >&2; }
trap 'show_logs' ERR

for node in n1 n2 n3; do start "$node"; done
until_whole

# Calls the counter in the background, again and again. Each call must return a number that is one
# higher than the number before.
touch "$work/count"
{ while [[ -e $work/count ]]; do "$caller" ${seeds//,/ }; done; } >"$work/counted" 2>"$work/failed" &
counting=$!

for node in n1 n2 n3; do
  stop "$node"  # Sends SIGTERM, and waits until the node has ended.
  start "$node"
  until_whole
done

rm "$work/count"
wait "$counting"
if [[ -s $work/failed ]]; then
  cat "$work/failed" >&2
  exit 1
fi
lines=$(wc -l <"$work/counted")
if ((lines < 10)) || ! diff <(seq "$lines" | sed 's/^/Counter\/visits is /') "$work/counted"; then
  echo "deployment_test: $lines calls, of which some were lost, doubled or failed" >&2
  exit 1
fi
echo "three nodes were replaced; $lines calls, none lost"
