#!/usr/bin/env bash
# archive_test.sh TROUPE BANK: archives a cluster under load into a real object store, through an
# outage and the loss of the archiver's disk, and restores random points from it. Needs `weed` and
# `rclone` (environment.yml). `./dev s3` runs this script.
set -euo pipefail
program=$2
here=$(dirname "$(readlink -f "$0")")
# shellcheck source=modules/archive/tests/archiving.sh
source "$here/../../../modules/archive/tests/archiving.sh"
# shellcheck source-path=SCRIPTDIR
source "$here/store.sh"

place=rclone:store:backups/shop metrics=127.0.0.1:$((port + 4))
archive() { start_archiver "$place" --dir "$work/local" --metrics "$metrics"; }
metric() { curl -sS "$metrics/metrics" | sed -n "s/^$1 //p"; }
files_wait() { (($(metric troupe_archive_waiting_files) >= 5)); }
no_file_waits() { (($(metric troupe_archive_waiting_files) == 0)); }
stored() { rclone lsf -R --files-only store:backups/shop; }

start_store
pids[store]=$store
new_cluster "$program"
start_transfers
until_true rclone lsd --retries 1 --low-level-retries 1 store:
fails_with 'the bucket or folder does not exist' troupe archive "$place" --dir "$work/local"
rclone mkdir store:backups
archive

# More than a minute, so that files are merged.
for _ in {1..80}; do
  echo "$(metric troupe_newest_point_timestamp_seconds) $(date +%s.%N)"
  sleep 1
done | awk '{ print $2 - $1 }' | sort -n >"$work/ages"
echo "age of the newest stored point: median $(sed -n 40p "$work/ages") s, most $(tail -n 1 "$work/ages") s"
awk 'NR == 40 { exit $1 > 5 }' "$work/ages"

kill_now store
until_true has_said archiver 'warning: new points wait in'
away=$(now)
until_true files_wait
start_store
pids[store]=$store
until_true no_file_waits
await_point "$place"

kill_now archiver
rm -r "$work/local"
archive
await_point "$place"
[[ $(metric troupe_archive_scans_total) == 0 ]]  # It has gone on from the files in the bucket.
kill_now archiver transfers

mapfile -t points < <(stored | sed -nE 's/.*-(....)(..)(..T..)(..)(..\....Z)\..*changes/\1-\2-\3:\4:\5/p' | sort -u)
rclone copy store:backups/shop "$work/copy"
for at in "${points[@]}"; do says ' is whole: ' troupe backup --verify "$work/copy" --at "$at"; done
says '{"balance":' troupe history Account/clock --from "$place"

# Old files leave the bucket, except those that the newest point needs.
rclone copy "$work/copy" store:backups/short
start_archiver rclone:store:backups/short --dir "$work/short" --keep 1s
is_short() { (($(rclone lsf -R --files-only store:backups/short | wc -l) < ${#points[@]})); }
until_true is_short
kill_now archiver
says ' is whole: ' troupe backup --verify rclone:store:backups/short

rm -r "$work/local"
for at in now "$away" $(printf '%s\n' "${points[@]}" | shuf -n 20); do
  restores_exactly "$program" "$place" --at "$at"
done
echo "archived into S3: ${#points[@]} points are whole, and 22 restores have exact sums"
