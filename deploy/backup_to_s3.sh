#!/usr/bin/env bash
# backup_to_s3.sh FOLDER KEEP [FLAG...]: streams a full backup into an object store, and then deletes
# all but the newest KEEP backups there. It needs no room on a disk. FOLDER is a place that rclone
# knows, such as store:bucket/shop. The flags are for `troupe backup`. See docs/guide/backups.md.
set -euo pipefail

if (($# < 2)) || [[ ! $2 =~ ^[1-9][0-9]*$ || $1 == *" "* ]]; then
  echo "usage: backup_to_s3.sh FOLDER KEEP [FLAG...], with no space in FOLDER, and KEEP at least 1" >&2
  exit 2
fi
folder=$1 keep=$2
shift 2

# S3 takes 10,000 parts for an object, so this size allows for a backup of 312 GiB.
export RCLONE_S3_CHUNK_SIZE=${RCLONE_S3_CHUNK_SIZE:-32M}
name=$(date -u +%Y-%m-%dT%H%M%SZ).backup
troupe backup --pipe-to "rclone rcat $folder/$name" "$@"
echo "stored $folder/$name"

# By number and not by age, so that the last good backups stay while new ones fail.
rclone lsf --files-only --include '/????-??-??T??????Z.backup' "$folder" | sort | head -n "-$keep" |
  while read -r old; do
    rclone deletefile "$folder/$old"
    echo "deleted $folder/$old"
  done
