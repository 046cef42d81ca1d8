#!/usr/bin/env bash
# json_test.sh OLDER NEWER: one node of three gets a release with new parameters and a new result.
# Calls by HTTP keep their meaning, whichever node they go through (docs/protocol.md P6.8, C19).
set -euo pipefail

older=$1 newer=$2
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../../work_directory.sh"
: "${work:?}"
port=$((18200 + $$ % 300))
pids=()
trap 'echo "failed in line $LINENO" >&2; tail -n 30 "$work"/*.log >&2' ERR

until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
start() {  # start NUMBER PROGRAM
  "$2" --name "n$1" --listen "127.0.31.$1:$port" --shards 12 --workers 1 --data-dir "$work/n$1" \
    --join "127.0.31.1:$port,127.0.31.2:$port,127.0.31.3:$port" >"$work/n$1.log" 2>&1 &
  pids[$1]=$!
}
charge() {  # charge NODE WALLET BODY [CURL_OPTION...]
  curl -s --max-time 30 --json "$3" "${@:4}" "http://127.0.31.$1:$port/actors/Wallet/$2/charge"
}
expect() { [[ $1 == "$2" ]] || { echo "expected $2, got $1" >&2 && false; }; }

for node in 1 2 3; do start "$node" "$older"; done
for node in 1 2 3; do until_true grep -qs ' ready ' "$work/n$node.log"; done
for wallet in {1..12}; do
  expect "$(charge 2 "$wallet" '{"cents": 100}' -H 'Idempotency-Key: first')" '{"charged":100}'
done
[[ $(charge 2 1 '{"cents": 100, "dryRun": true}') == *'"status":400'* ]]

kill -9 "${pids[1]}"
wait "${pids[1]}" 2>/dev/null || true
rm "$work/n1.log"
start 1 "$newer"
until_true grep -qs ' ready ' "$work/n1.log"

for wallet in {1..12}; do
  for node in 1 2; do
    expect "$(charge "$node" "$wallet" '{"cents": 100, "note": ""}' -H 'Idempotency-Key: first')" \
      '{"charged":100,"fee":0}'
    expect "$(charge "$node" "$wallet" '{"cents": 100, "dryRun": true}')" '{"charged":100,"fee":7}'
  done
done
