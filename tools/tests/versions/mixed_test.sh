#!/usr/bin/env bash
# mixed_test.sh OLD_BIN NEW_BIN: replaces the nodes of a cluster one after the other by those of
# another version, and back again, while clients of both versions make calls. No call may fail, be
# lost or run twice. The nodes keep their data directories.
set -euo pipefail

old=$1 new=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
port=$((14000 + $$ % 2000))
seeds=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
declare -A pids
trap 'tail -n 20 "$work"/*.log "$work/failed" >&2' ERR

start() {  # BIN NODE
  "$1/troupe-counter" --name "$2" --listen "127.0.0.1:$((port + ${2#n}))" --join "$seeds" --expect 3 \
    --data-dir "$work/data-$2" >>"$work/$2.log" 2>&1 &
  pids[$2]=$!
}
whole() { "$new/troupe" status --nodes "$seeds" --json 2>/dev/null | grep -q '"healthy":true,"nodes_up":3,'; }
until_whole() {  # AFTER_WHAT
  for _ in {1..300}; do ! whole || return 0; sleep 0.1; done
  echo "the cluster was not healthy 30 s after $1" >&2
  return 1
}

for node in n1 n2 n3; do start "$old" "$node"; done
until_whole "its start"
touch "$work/count"
{
  while [[ -e $work/count ]]; do
    "$old/troupe-count" ${seeds//,/ }
    "$new/troupe-count" ${seeds//,/ }
  done
} >"$work/counted" 2>"$work/failed" &
counting=$!
for version in "$new" "$old"; do
  for node in n1 n2 n3; do
    kill -TERM "${pids[$node]}"
    wait "${pids[$node]}"
    start "$version" "$node"
    until_whole "$node was replaced by $version/troupe-counter"
    sleep 0.3  # Some calls while both versions run.
  done
done
rm "$work/count"
wait "$counting"
[[ ! -s $work/failed ]]
lines=$(wc -l <"$work/counted")
diff <(seq "$lines" | sed 's/^/Counter\/visits is /') "$work/counted"
echo "six nodes were replaced by the other version; $lines calls, none lost"
