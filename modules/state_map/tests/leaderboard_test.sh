#!/usr/bin/env bash
# leaderboard_test.sh TROUPE NODE: checks that a leaderboard keeps its players although each node is
# killed in turn, and that a backup brings them into a cluster with another number of shards.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
port=$((27000 + $$ % 500 * 5))
seeds=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
declare -A pids
trap 'tail -n 20 "$work"/*.log >&2' ERR

start() {
  "$program" --name "$1" --listen "127.0.0.1:$((port + ${1#n}))" --join "$seeds" --expect 3 \
    --data-dir "$work/data-$1" >>"$work/$1.log" 2>&1 &
  pids[$1]=$!
}
until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
whole() { "$command" status --nodes "$seeds" --json | grep -q '"healthy":true,"nodes_up":3,'; }
call() { "$command" call Leaderboard/world "$@" --nodes "$seeds"; }
top_is() { diff <(call top '{"count": 2}') <(echo "$1"); }

for node in n1 n2 n3; do start "$node"; done
until_true whole
for node in n1 n2 n3; do
  call add '{"player": "ann", "points": 5}' >/dev/null
  call add "{\"player\": \"$node\", \"points\": ${node#n}}" >/dev/null
  kill -9 "${pids[$node]}"
  wait "${pids[$node]}" 2>/dev/null || true
  start "$node"
  until_true whole
done
call remove '{"player": "n3"}' >/dev/null
expected='{"places":[{"player":"ann","score":15},{"player":"n2","score":2}],"players":3}'
top_is "$expected"

"$command" backup "$work/backup" --nodes "$seeds" | grep ': 1 actors,'
seeds=127.0.0.1:$((port + 4))
"$program" --name other --listen "$seeds" --shards 7 >"$work/other.log" 2>&1 &
pids[other]=$!
until_true grep -qs ' ready ' "$work/other.log"
"$command" restore "$work/backup" --nodes "$seeds" | grep 'restored 1 actors'
top_is "$expected"
