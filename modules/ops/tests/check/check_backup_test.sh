#!/usr/bin/env bash
# check_backup_test.sh TROUPE SHELVES: several builds check their schemas and states against the
# backups of a node, as docs/guide/updates.md describes.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../../tests/work_directory.sh"
node=127.0.0.1:$((16200 + $$ % 300))
pids=()
trap 'echo "failed in line $LINENO" >&2; tail -n 30 "$work"/*.log >&2' ERR

troupe() { "$command" "$@" --nodes "$node"; }
put() { troupe call "$1" put "{\"name\": \"$2\", \"count\": $3}" >/dev/null; }
# check CODE BUILD ARGUMENT...: the check ends with this exit code. It has the settings of the running
# node, whose port and directory it must not need, and certificates that do not exist.
check() {
  local code=0
  BUILD=$2 "$program" "${flags[@]}" --certs "$work/none" --check-backup "${@:3}" \
    >"$work/check.log" 2>"$work/errors.log" || code=$?
  [[ $code == "$1" ]]
}
says() { for text; do grep -qF -- "$text" "$work/check.log" "$work/errors.log" || return 1; done; }
last_backup() { curl -sS "$node/metrics" | sed -n 's/^troupe_last_backup_timestamp_seconds //p'; }

flags=(--name n1 --listen "$node" --data-dir "$work/data" --shards 2)
"$program" "${flags[@]}" >"$work/node.log" 2>&1 &
pids=($!)
until grep -qs ' ready ' "$work/node.log"; do kill -0 $! && sleep 0.05; done
for key in a b c d throws crashes exits offloads; do put "Shelf/$key" tea 200; done
put Shelf/empty tea 0
put Gauge/hangs tea 0

# The same build fits, also from a pipe. Such a backup is not kept, so it silences no alert.
troupe backup - --temporary 2>/dev/null | check 0 same -
says 'states of Shelf: 9 of 9 fit' 'states of Gauge: 1 of 1 fit' 'this build fits the backup'
[[ $(last_backup) == 0 ]]

# Load() finds the rows of its actor, also in a file of changes.
troupe backup "$work/backups" >/dev/null 2>&1
put Shelf/b coffee 220
put Shelf/e cocoa 1
troupe backup "$work/backups" >/dev/null 2>&1
[[ -e $work/backups/000002-changes.backup ]]
check 0 same "$work/backups"
says 'states of Shelf: 10 of 10 fit'

# Code that throws, crashes or hangs is named, and each other actor is still checked once.
check 1 fragile "$work/backups"
says 'problem: Shelf/throws, its state: ' 'cannot read tea' \
  'problem: Shelf/crashes, its state: its code has crashed: the process got SIGABRT' \
  'problem: Shelf/exits, its state: its code has crashed: the process ' \
  'problem: Gauge/hangs, its state: its code has not ended within 300ms' \
  'not checked: Shelf/offloads, its state: it uses Offload(), which needs a running node' \
  'states of Shelf: 6 of 10 fit, 1 not checked' 'this build does not fit the backup: 4 problems'
check 1 broken "$work/backups"
says 'stopped after 10 crashes'
check 2 offloading "$work/backups"
says 'states of Shelf: 0 of 10 fit, 10 not checked'

# What the cluster would refuse, or could not run.
check 1 renumbered "$work/backups"
says 'problem: Shelf: its schema does not fit' 'states of Gauge: 1 of 1 fit'
check 1 moved "$work/backups"
says 'problem: Shelf: this build hosts Shelf (other'
check 1 replaced "$work/backups"
says 'problem: Gauge: the cluster has this type, and this build does not host it'
check 1 replaced "$work/backups" --retire Gauge
says 'this build adds some and removes others'
check 1 older "$work/backups"
says 'problem: Shelf/a, its state: its state has a value in the field' 'states of Shelf: 1 of 10 fit'
check 0 older "$work/backups" --drop-unknown-fields Shelf

# A backup that is missing, cut short or damaged never passes.
check 2 same "$work/missing"
true | check 2 same -
says 'the backup could not be checked: the standard input is damaged or incomplete'
head -c 100000 "$work/backups/000001-full.backup" | check 2 same -
printf 'damage' | dd of="$work/backups/000001-full.backup" bs=1 seek=5000 conv=notrunc status=none
check 2 same "$work/backups"
says '000001-full.backup is damaged'
