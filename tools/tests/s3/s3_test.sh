#!/usr/bin/env bash
# s3_test.sh TROUPE FILES_NODE: follows the recipe of docs/guide/backups.md with a real object store.
# Needs `weed` and `rclone` (environment.yml). `./dev s3` runs this script.
set -euo pipefail

here=$(dirname "$(readlink -f "$0")")
program=$2
PATH=$(dirname "$(readlink -f "$1")"):$PATH
source "$here/../../../tests/work_directory.sh"
port=$((10100 + $$ % 100 * 10))
pids=()
trap 'echo "failed in line $LINENO" >&2; tail -n 20 "$work"/*.log >&2' ERR

until_true() { for _ in {1..300}; do "$@" 2>"$work/waited.log" && return; sleep 0.2; done; return 1; }
start() {
  node=127.0.0.1:$((port + $1))
  "$program" --name "n$1" --listen "$node" --data-dir "$work/n$1" >"$work/n$1.log" 2>&1 &
  pids+=($!)
  until_true grep -qs ' ready ' "$work/n$1.log"
}
back_up() { "$here/../../../deploy/backup_to_s3.sh" store:backups/shop 2 --nodes "$node" "$@"; }
stored() { rclone lsf store:backups/shop; }
last_backup() { curl -sS "$node/metrics" | grep '^troupe_last_backup_timestamp_seconds'; }

# shellcheck source-path=SCRIPTDIR
source "$here/store.sh"
start_store
pids+=("$store")
export RCLONE_RETRIES=1 RCLONE_LOW_LEVEL_RETRIES=2
until_true rclone mkdir store:backups

start 1
head -c $((70 << 20)) /dev/urandom >"$work/large"  # Three parts of an upload.
troupe files put "$work/large" large --nodes "$node"
for version in 1 2 3; do
  echo "$version" | troupe files put - note --nodes "$node"
  back_up
  sleep 1  # The names have whole seconds.
done
good=$(stored) made=$(last_backup)
[[ $(wc -l <<<"$good") == 2 && $made != *" 0" ]]

# A backup that fails stores nothing, deletes nothing, and does not count: neither if the store
# refuses it, nor if troupe is killed when it has sent a part.
! RCLONE_CONFIG_STORE_SECRET_ACCESS_KEY=wrong back_up 2>"$work/refused.log" || exit 1
RCLONE_BWLIMIT=10M RCLONE_S3_CHUNK_SIZE=5M troupe backup --nodes "$node" \
  --pipe-to "rclone rcat store:backups/shop/killed.backup" 2>"$work/killed.log" &
pids+=($!)
uploads() { [[ $(rclone backend list-multipart-uploads store:backups) == *killed.backup* ]]; }
until_true uploads
{ kill -9 "${pids[-1]}" && wait "${pids[-1]}"; } 2>/dev/null || true
sleep 5
[[ $(stored) == "$good" && $(last_backup) == "$made" ]]

newest=store:backups/shop/$(tail -n 1 <<<"$good")
rclone cat "$newest" | troupe backup --verify -
start 2
rclone cat "$newest" | troupe restore - --release-as-service --nodes "$node"
troupe files get large - --nodes "$node" | cmp - "$work/large"
[[ $(troupe files get note - --nodes "$node") == 3 ]]
echo "backed up into S3, pruned and restored"
