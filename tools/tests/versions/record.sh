#!/usr/bin/env bash
# record.sh BIN: stores a data directory and two backups, written by the programs in BIN, as
# released/VERSION.tar.xz. Every later version must read them (released_test.sh). So run this once
# for each release, as `./dev versions record`, and never again for a version that is out.
set -euo pipefail
bin=$(readlink -f "$1")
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

# RocksDB's files LOG name this machine, and are only for people.
rm -f "$work"/n1/.ballast "$work"/n1/records/LOG*
archive=$here/released/$("$bin/troupe" --version | cut -d' ' -f2).tar.xz
mkdir -p "$here/released"
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner -cJf "$archive" n1 backups
echo "wrote $archive"
