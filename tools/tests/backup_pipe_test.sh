#!/usr/bin/env bash
# backup_pipe_test.sh TROUPE FILES_NODE: backs up actors and blobs into a pipe that stalls while all
# nodes are restarted, and restores them from a pipe. Only a stored backup counts for the metric.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/work_directory.sh"
port=$((14100 + $$ % 500 * 5))
pids=()
trap 'echo "failed in line $LINENO" >&2; tail -n 20 "$work"/*.log >&2' ERR

# start NUMBER [FLAG...]
start() {
  "$program" --name "n$1" --listen "127.0.0.1:$((port + $1))" --data-dir "$work/n$1" "${@:2}" \
    >>"$work/n$1.log" 2>&1 &
  pids[$1]=$!
}
join() { start "$1" --join "$nodes" --expect 3; }
troupe() { "$command" "$@" --nodes "$nodes"; }
until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
healthy() { [[ $(troupe status --json 2>/dev/null) == *"\"healthy\":true,\"nodes_up\":$1,"* ]]; }
fails_with() { ! "${@:2}" 2>"$work/said.log" && grep -qF "$1" "$work/said.log"; }
last_backup() {
  curl -sS "127.0.0.1:$((port + 1))/metrics" | sed -n 's/^troupe_last_backup_timestamp_seconds //p'
}

nodes=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
for i in 1 2 3; do join "$i"; done
until_true healthy 3
files=(small medium large larger)
head -c 1001 /dev/urandom >"$work/small"
head -c 300001 /dev/urandom >"$work/medium"
head -c 9000001 /dev/urandom >"$work/large"
head -c 13000001 /dev/urandom >"$work/larger"
for file in "${files[@]}"; do troupe files put "$work/$file" "$file"; done

# An upload that fails, at its beginning or at its end, is no backup.
printf '#!/bin/sh\ncat >/dev/null\nexit 3\n' >"$work/upload"
chmod +x "$work/upload"
fails_with "upload exited with code 3" troupe backup --pipe-to "$work/upload"
fails_with "cannot write to false" troupe backup --pipe-to false
[[ $(last_backup) == 0 ]]

# The pipe is full from the start, and its reader waits until each node has been restarted.
began=$(date +%s) pipe_bytes=$((16 * $(getconf PAGESIZE)))
{ head -c "$pipe_bytes" /dev/zero && troupe backup - 2>"$work/backup.log"; } | {
  until [[ -e $work/restarted ]] || ((SECONDS > 100)); do sleep 0.05; done
  tail -c +$((pipe_bytes + 1))
} >"$work/piped" &
backup=$!
until_true grep -qsE 'copying actors: [0-9]+ of [0-9]+ shards' "$work/backup.log"
for i in 1 2 3; do
  kill "${pids[i]}"
  wait "${pids[i]}"
  join "$i"
  until_true healthy 3
done
touch "$work/restarted"
wait "$backup"
grep 'waiting for a calm cluster' "$work/backup.log"
grep 'wrote a full backup to the standard output: .* 4 blobs' "$work/backup.log"
made=$(last_backup)
((made >= began))

# The metric outlives all nodes.
{ kill -9 "${pids[@]}" && wait; } 2>/dev/null
for i in 1 2 3; do join "$i"; done
knows_backup() { [[ $(last_backup 2>/dev/null) == "$made" ]]; }
until_true knows_backup

nodes=127.0.0.1:$((port + 4))
start 4
until_true healthy 1
head -c -1 "$work/piped" | fails_with "the standard input is damaged or incomplete" troupe restore -
echo | fails_with "cannot keep the backup in $work/none" troupe restore - --temp-dir "$work/none"
troupe restore - --release-as-service --temp-dir "$work" < <(cat "$work/piped") 2>"$work/restore.log"
grep 'restoring actors' "$work/restore.log"
for file in "${files[@]}"; do troupe files get "$file" - | cmp - "$work/$file"; done
fails_with "add --yes" troupe restore - <"$work/piped"

troupe backup --pipe-to "dd of=$work/uploaded status=none"
"$command" backup --verify "$work/uploaded" | grep 'is whole: .* 4 blobs'
