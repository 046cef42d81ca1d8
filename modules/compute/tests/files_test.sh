#!/usr/bin/env bash
# files_test.sh TROUPE NODE [certs]: checks `troupe files` with real processes. A file is read to
# its end although a node that holds it is killed, its replicas are repaired, and it survives a kill
# of all nodes. With `certs`, all connections are encrypted, and the nodes have permissions.
set -euo pipefail

command=$1 program=$2
port=$((26000 + $$ % 2000))
seeds=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
declare -A pids
# shellcheck source=tests/work_directory.sh
source "$(dirname "$0")/../../../tests/work_directory.sh"
trap 'echo "failed in line $LINENO" >&2; tail -n 20 "$work"/*.log >&2' ERR
node_flags=() client_flags=(--nodes "$seeds")
if [[ ${3:-} == certs ]]; then
  "$command" certs "$work/certs" >/dev/null
  principal() { printf '[[principal]]\nname = "%s"\ncertificate = "%s"\nallow = [%s]\n' "$1" "$@"; }
  {
    principal troupe-node '"Jobs"'
    principal client '"StoredFiles", "Blobs"'
    principal reader '"StoredFiles", "Blobs.get"'
    principal writer '"StoredFiles", "Blobs.put"'
  } >"$work/permissions.toml"
  for name in reader writer; do "$command" certs "$work/certs" --client "$name" >/dev/null; done
  node_flags=(--certs "$work/certs/node" --permissions "$work/permissions.toml")
  client_flags+=(--certs "$work/certs/client")
fi

start() {
  "$program" --name "$1" --listen "127.0.0.1:$((port + ${1#n}))" --join "$seeds" --expect 3 \
    --data-dir "$work/$1" "${node_flags[@]}" >>"$work/$1.log" 2>&1 &
  pids[$1]=$!
}
stop() { kill -9 "${pids[$1]}" && { wait "${pids[$1]}" 2>/dev/null || true; }; }
files() { "$command" files "$@" "${client_flags[@]}"; }
until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
all_up() { "$command" status "${client_flags[@]}" --json 2>/dev/null | grep -q '"nodes_up":3,'; }
replicas() { find "${@/#/$work/}" -path '*/blobs/*' -type f | wc -l; }
has_replicas() { (($(replicas "${@:2}") == $1)); }
fails_with() { local out; ! out=$(files "${@:2}" 2>&1) && [[ $out == *"$1"* ]]; }

for node in n1 n2 n3; do start "$node"; done
until_true all_up
head -c $((130 << 20)) /dev/urandom >"$work/large"  # Three parts.
files put "$work/large"
echo old | files put - notes/today
echo new | files put - notes/today
[[ $(files get notes/today -) == new ]]
[[ $(files ls | awk '{print $1, $3}' | xargs) == "$((130 << 20)) large 4 notes/today" ]]
[[ $(files ls notes/ --json) == '{"files":[{"name":"notes/today","bytes":4,'* ]]
until_true has_replicas 8 n1 n2 n3
fails_with 'there is no file "missing"' get missing "$work/missing"
[[ -z $(compgen -G "$work/missing*") ]]
fails_with "cannot read $work/missing" put "$work/missing"
fails_with 'expected put, get, ls or rm' cat

if [[ ${3:-} == certs ]]; then
  as() { local client_flags=(--nodes "$seeds" --certs "$work/certs/$1"); "${@:2}"; }
  [[ $(as reader files get notes/today -) == new ]]
  as writer fails_with 'principal writer may not call Blobs.get' get notes/today -
  as reader fails_with 'principal reader may not call Blobs.put' put "$work/large"
  echo newer | as reader fails_with 'principal reader may not call Blobs.put' put - notes/today
  has_replicas 8 n1 n2 n3
fi

# The reader has got the first part when the node dies that has the most replicas.
victim=$(for node in n1 n2 n3; do echo "$(replicas "$node") $node"; done |
  sort -n | tail -1 | cut -d' ' -f2)
disown "${pids[$victim]}"
files get large - | {
  dd bs=1M count=1 iflag=fullblock status=none
  kill -9 "${pids[$victim]}"
  cat
} | cmp - "$work/large"
mapfile -t others < <(printf '%s\n' n1 n2 n3 | grep -v "$victim")
until_true has_replicas 8 "${others[@]}"
start "$victim"
until_true all_up
until_true has_replicas 8 n1 n2 n3

# All nodes die, and meanwhile the disk of one node damages its large replicas.
for node in n1 n2 n3; do stop "$node"; done
find "$work/$victim/blobs" -type f -size +1M \
  -exec dd if=/dev/zero of={} bs=1K seek=900 count=1 conv=notrunc status=none ';'
for node in n1 n2 n3; do start "$node"; done
# The map shows the old processes as up until they are replaced.
restarted() { (($(grep -c ' ready ' "$work/$1.log") == $2)); }
for node in "${others[@]}"; do until_true restarted "$node" 2; done
until_true restarted "$victim" 3
files get large "$work/again"
cmp "$work/again" "$work/large"

files rm large notes/today
fails_with 'there is no file "large"' rm large
[[ -z $(files ls) ]]
until_true has_replicas 0 n1 n2 n3
echo "a file of 130 MiB was read through a kill, a restart of all nodes, and damage"
