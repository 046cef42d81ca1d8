#!/usr/bin/env bash
# released_test.sh TROUPE KEEPER: checks that this version opens the data directory and restores the
# backups of each release in released/, and finishes the work that they have left open. If it fails,
# your change breaks the clusters of users: see docs/formats.md. Do not record the files again.
set -euo pipefail
bin=$(dirname "$(readlink -f "$1")")
source "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"

check_all() {
  check "$bin" early
  check "$bin" late
  [[ $archive == */1.0.0-rc.1.* ]] || await "the index, and the record of the patch" is_patched "$bin"
  stop KILL n1
  rm -r "$work/n1"
}

use_nodes 1
for archive in "$here"/released/*.tar.xz; do
  rm -rf "$work/backups" "$work/points"
  (cd "$work" && cmake -E tar xf "$archive")
  start "$bin" n1
  await_health "$bin"
  check_all

  "$bin/troupe-test-keeper" --check-backup "$work/backups" >"$work/check.log"
  start "$bin" n1
  await_health "$bin"
  "$bin/troupe" restore "$work/backups" --release-as-service &>"$work/restore.log"
  grep -q '^  [1-9][0-9]* overdue reminders run' "$work/restore.log"
  check_all

  if [[ -d $work/points ]]; then  # 1.0.0-rc.1 had no `troupe archive`.
    start "$bin" n1
    await_health "$bin"
    "$bin/troupe" restore "$work/points" --release-as-service &>"$work/restore.log"
    check_all
  fi
  echo "the data directory and the backups of $(basename "$archive" .tar.xz) are understood"
done
