#!/usr/bin/env bash
# order_test.sh TROUPE NODE: the orders of samples/order wait through a kill of their node, and are
# then approved, rejected and cancelled.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
node=127.0.0.1:$((29600 + $$ % 300))
declare -A pids
trap 'tail -n 20 "$work"/*.log >&2' ERR

start() {
  "$program" --name n1 --listen "$node" --data-dir "$work/data" >"$work/$1.log" 2>&1 &
  pids[n1]=$!
  until_true grep -qs ' ready ' "$work/$1.log"
}
until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
troupe() { "$command" "$@" --nodes "$node"; }
listed() { [[ $(troupe actors workflows Customer | grep -c "$2") == "$1" ]]; }

start first
troupe call Wallet/w deposit '{"amount": 100}'
for who in ann bob cy; do
  troupe call Customer/$who order '{"id": "1", "wallet": "Wallet/w", "item": "tea", "price": 30}'
done
until_true listed 3 'running waits for signal "decide"'
kill -9 "${pids[n1]}"
wait "${pids[n1]}" 2>/dev/null || true
start second
troupe call Customer/ann decide '{"id": "1", "approved": true}'
troupe call Customer/bob decide '{"id": "1", "approved": false}'
troupe compensate Customer/cy 1
troupe call Customer/ann orderResult '{"id": "1"}'
until_true listed 3 'ann 1 .* completed\|bob 1 .* failed\|cy 1 .* cancelled'
[[ $(troupe state Wallet/w) == '{"balance":70}' && $(troupe state Customer/ann) == '{"bought":["tea"]}' ]]
