#!/usr/bin/env bash
# own_module_test.sh TROUPE WALL: the state of a module that troupe does not know is undone with its
# turn, survives kills, wakes its actor, and is in backups.
set -euo pipefail

command=$1 wall=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
pids=()
trap 'tail -n 20 "$work"/*.log >&2' ERR
host=127.77.$(($$ / 250 % 250)).$(($$ % 250 + 1))
nodes=$host:7101,$host:7102,$host:7103

start() {
  "$wall" --name "n$1" --listen "$host:710$1" --shards 6 "${@:2}" >"$work/n$1.log" 2>&1 &
  pids+=($!)
}
call() { "$command" call "Wall/$1" "${@:2}" --nodes "$nodes"; }
soon() {
  for _ in {1..300}; do ! "$@" 2>/dev/null || return 0; sleep 0.1; done
  echo "never true: $*" >&2
  return 1
}
whole() { [[ $("$command" status --nodes "$nodes" --json) == *'"healthy":true,"nodes_up":'$1,* ]]; }
shows() { [[ $(call "$1" read) == "{\"texts\":\"$2\"}" ]]; }

for i in 1 2 3; do start $i --join "$nodes" --expect 3; done
soon whole 3
for key in {a..i}; do
  call "$key" post '{"text": "brief", "seconds": 2}'
  call "$key" post '{"text": "spam", "seconds": 900}' 2>/dev/null && false
  call "$key" post '{"text": "lasting", "seconds": 900}'
done >/dev/null
kill -9 "${pids[0]}"
for key in {a..i}; do soon shows "$key" "lasting;"; done

"$command" backup "$work/backup" --nodes "$nodes"
nodes=$host:7104
start 4
soon whole 1
"$command" restore "$work/backup" --release-as-service --nodes "$nodes"
for key in {a..i}; do shows "$key" "lasting;"; done
