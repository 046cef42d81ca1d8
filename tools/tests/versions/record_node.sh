#!/usr/bin/env bash
# record_node.sh BIN ARCHIVE: stores the data directory of one node, with data of all modules, two
# backups, and what `troupe archive` has written. record.sh runs this, and released_test.sh reads it.
set -euo pipefail
bin=$(readlink -f "$1") archive=$2
[[ ! -e $archive ]] || { echo "$archive exists, and must not be recorded again" >&2; exit 1; }
# shellcheck source-path=SCRIPTDIR
source "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"

use_nodes 1
start "$bin" n1
await_health "$bin"

# The data named "early" is in the record store and the full backup. That named "late" is only in
# the write-ahead log and the backup of changes.
fill "$bin" early
"$bin/troupe" call Keeper/patched add >/dev/null
version=$("$bin/troupe" show Keeper/patched | sed -n 's/^version: //p')
USER=operator "$bin/troupe" patch Keeper/patched '{"ticks": 4711}' --version "$version" --reason "a test" >/dev/null
await "the index" is_patched "$bin"
first_log=$(find "$work/n1/log" -type f | sort | head -n 1)
keeper "$bin" churn
await "a checkpoint" test ! -e "$first_log"
"$bin/troupe" backup "$work/backups" &>"$work/backup.log"
"$bin/troupe" archive "$work/points" &>"$work/archiver.log" &
pids[archiver]=$!
await "the first point" grep -q '^stored the point' "$work/archiver.log"
fill "$bin" late
filled=$(date -u +%FT%T.%3NZ)
has_later_point() { [[ $("$bin/troupe" archive --list "$work/points" | tail -n 1 | cut -d' ' -f3) > $filled ]]; }
await "a later point" has_later_point
stop TERM archiver
"$bin/troupe" backup "$work/backups" &>"$work/backup.log"
stop KILL n1
pack "$archive" n1 backups points
