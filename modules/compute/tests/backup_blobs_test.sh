#!/usr/bin/env bash
# backup_blobs_test.sh TROUPE FILES_NODE: backs up the files of three nodes while a file is replaced
# again and again, and restores them into one node. The nodes have certificates, and the operator
# has no rule for blobs.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
port=$((28100 + $$ % 700 * 5))
pids=()
trap 'echo "failed in line $LINENO" >&2; tail -n 20 "$work"/*.log >&2' ERR

"$command" certs "$work/certs" >/dev/null
"$command" certs "$work/certs" --client admin >/dev/null
principal() { printf '[[principal]]\nname = "%s"\ncertificate = "%s"\n%s\n' "$1" "$@"; }
{
  principal troupe-node 'allow = ["Jobs"]'
  principal client 'allow = ["StoredFiles", "Blobs"]'
  principal admin $'allow = []\noperator = true'
} >"$work/permissions.toml"

# start NUMBER [FLAG...]
start() {
  "$program" --name "n$1" --listen "127.0.0.1:$((port + $1))" --data-dir "$work/n$1" "${@:2}" \
    --certs "$work/certs/node" --permissions "$work/permissions.toml" >"$work/n$1.log" 2>&1 &
  pids+=($!)
}
until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
ready() { until_true grep -qs ' ready ' "$work/n$1.log"; }
as() { "$command" "${@:2}" --nodes "$nodes" --certs "$work/certs/$1"; }
files() { as client files "$@"; }
says() { grep -qF "$1" "$work/said" || { cat "$work/said" >&2; return 1; }; }
fails_with() { ! "${@:2}" 2>"$work/said" && says "$1"; }
has_replicas() { (($(find "${@:2}" -path '*/blobs/*' -type f | wc -l) == $1)); }
large_blob() { find "$work/backup/blobs" -size +60M "$@"; }

nodes=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
for i in 1 2 3; do start "$i" --join "$nodes" --expect 3; done
for i in 1 2 3; do ready "$i"; done
head -c $((70 << 20)) /dev/urandom >"$work/large"  # Two parts.
files put "$work/large"
echo version 0 | files put - note

fails_with "is not one of an operator" as client backup "$work/forbidden"
as admin backup "$work/backup"
inode=$(large_blob -printf %i)

# A second backup into the same directory copies only what is new or damaged.
printf damage | dd of="$(find "$work/backup/blobs" -size +1M -size -60M)" conv=notrunc status=none
touch "$work/go"
for ((i = 1; ; ++i)); do
  [[ -e $work/go ]] || break
  echo "version $i" | files put - note
done &
writer=$!
pids+=("$writer")
sleep 0.5
as admin backup "$work/backup"
rm "$work/go"
wait "$writer"
[[ $(large_blob -printf %i) == "$inode" ]]
until_true has_replicas 6 "$work"/n[123]  # The nodes keep no replaced versions.

# Pruning deletes the blob of the first note, and no other.
as admin backup "$work/backup" --full --keep 1 >"$work/said"
grep -q 'deleted 2 old backups and [1-9]' "$work/said"
has_replicas 3 "$work/backup"
"$command" backup --verify "$work/backup"
fails_with "needs other files of its directory" "$command" backup --verify - <"$work/backup/000003-full.backup"

mkdir "$work/blocked"
as admin backup "$work/blocked"
rm -r "$work/blocked/blobs"
touch "$work/blocked/blobs"
fails_with "cannot write the blobs to" as admin backup "$work/blocked"

{ kill -9 "${pids[2]}" && wait "${pids[2]}"; } 2>/dev/null || true
as admin backup "$work/degraded" >"$work/said"
says "is whole"  # Each blob has a second replica.

# With blobs that have one replica, the backup keeps what the directory has, and deletes nothing.
start 3 --join "$nodes" --expect 3
ready 3
for i in {1..20}; do echo "single $i" | files put - "single$i" --replicas 1; done
as admin backup "$work/singles"
saved=$(find "$work/singles/blobs" -type f | wc -l)
{ kill -9 "${pids[-1]}" && wait "${pids[-1]}"; } 2>/dev/null || true
as admin backup "$work/singles" --full --keep 1 >"$work/said" 2>&1 && code=0 || code=$?
((code == 3))
says "it may lack blobs whose replicas are all on n3, which was down"
says " $saved blobs"
[[ -e $work/singles/000001-full.backup ]]
fails_with "the backup is incomplete" "$command" backup --verify "$work/singles"

nodes=127.0.0.1:$((port + 4))
start 4
ready 4
fails_with "is not one of an operator" as client restore "$work/backup"
mv "$(large_blob -print -fprint "$work/path")" "$work/away"
fails_with "is missing or damaged: the backup lacks this blob" as admin restore "$work/backup"
mv "$work/away" "$(<"$work/path")"
as admin restore "$work/backup" --release-as-service
files get large - | cmp - "$work/large"
[[ $(files get note -) == "version "[1-9]* ]]

# The cluster has changed, so the restore may refuse actors, too.
files rm large
large_is_erased() { [[ -z $(find "$work/n4/blobs" -size +1M) ]]; }
until_true large_is_erased
as admin restore "$work/backup" --yes 2>"$work/said" || true
says "is not restored, because this cluster has erased it"
