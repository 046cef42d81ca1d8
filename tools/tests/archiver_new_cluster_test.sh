#!/usr/bin/env bash
# archiver_new_cluster_test.sh TROUPE HELLO: a node loses its disk, and starts again as a new cluster.
# The archiver must say so and end, and its archive must stay whole.
set -euo pipefail

command -v socat >/dev/null || exit 77
troupe=$1 program=$2
# shellcheck source=tests/work_directory.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/work_directory.sh"
host=127.0.37.$((1 + $$ % 250))
export TROUPE_NODES=$host:21100
pids=()
trap 'tail -n 20 "$work"/*.log >&2' ERR
await() {
  for _ in {1..600}; do ! "$@" &>/dev/null || return 0; sleep 0.1; done
  echo "waited in vain for: $*" >&2
  return 1
}
start_node() {
  "$program" --name n1 --listen "$2" --data-dir "$work/$1" 2>"$work/$1.log" &
  pids+=($!)
}
has_ended() { ! kill -0 "$1" 2>/dev/null; }

start_node first "$TROUPE_NODES"
await "$troupe" call Greeter/world greet
"$troupe" archive "$work/archive" &>"$work/archiver.log" &
pids+=($!)
await grep -q 'stored the point' "$work/archiver.log"
kill -9 "${pids[0]}"
wait "${pids[0]}" 2>/dev/null || true
start_node second "$host:21101"
await "$troupe" call Greeter/world greet --nodes "$host:21101"
# Each round passes on one connection, and then refuses others. So the archiver learns of the new
# cluster some time before it can get its map.
for _ in {1..20}; do
  timeout 3 socat "TCP-LISTEN:21100,bind=$host,reuseaddr" "TCP:$host:21101" 2>/dev/null || true
  sleep 1.5
  ! has_ended "${pids[1]}" || break
done
has_ended "${pids[1]}"
code=0
wait "${pids[1]}" || code=$?
((code == 1))
grep -q 'the nodes now form another cluster' "$work/archiver.log"
[[ $("$troupe" backup --verify "$work/archive") == *"is whole: 1 actors"* ]]
