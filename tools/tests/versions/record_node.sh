#!/usr/bin/env bash
# record_node.sh BIN ARCHIVE: stores the data directory of one node, with data of all modules, and
# two backups. record.sh runs this, and released_test.sh reads the archive.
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
first_log=$(find "$work/n1/log" -type f | sort | head -n 1)
keeper "$bin" churn
await "a checkpoint" test ! -e "$first_log"
"$bin/troupe" backup "$work/backups" &>"$work/backup.log"
fill "$bin" late
"$bin/troupe" backup "$work/backups" &>"$work/backup.log"
stop KILL n1
pack "$archive" n1 backups
