#!/usr/bin/env bash
# order_test.sh TROUPE NODE: the orders of samples/order are paid by HTTP, wait through a kill of their
# node, and are then approved, rejected, cancelled or not decided in time.
set -euo pipefail

command=$1 program=$2 root=$(dirname "${BASH_SOURCE[0]}")/../../..
source "$root/tests/work_directory.sh"
port=$((29600 + $$ % 150 * 2))
node=127.0.0.1:$port
declare -A pids
trap 'echo "failed in line $LINENO" >&2; tail -n 20 "$work"/*.log >&2' ERR

# start LOG [FLAG...]
start() {
  "$program" --name n1 --listen "$node" --shards 4 --data-dir "$work/data" \
    --payments "http://127.0.0.1:$((port + 1))" "${@:2}" >"$work/$1.log" 2>&1 &
  pids[n1]=$!
  until_true grep -qs ' ready ' "$work/$1.log"
}
until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
troupe() { "$command" "$@" --nodes "$node"; }
order() { troupe call "Customer/$1" order "{\"id\": \"1\", \"item\": \"tea\", \"cents\": $2}"; }
waits() { [[ $(troupe call "Customer/$1" listWorkflows) == *'waits for signal'* ]]; }
ends_with() { [[ $(troupe call "Customer/$1" orderResult '{"id": "1"}' 2>&1) == *"$2"* ]]; }
ended() {
  grep -qxF "troupe_workflows_ended_total{type=\"Customer\",method=\"order\",outcome=\"$1\"} $2" \
    <<<"$(curl -sS "$node/metrics")"
}

python3 "$root/samples/order/provider.py" $((port + 1)) >"$work/ledger.log" 2>"$work/provider.log" &
pids[provider]=$!
start first
order ann 100
order bob 200
order cy 300
for who in ann bob cy; do until_true waits $who; done
kill -9 "${pids[n1]}"
wait "${pids[n1]}" 2>/dev/null || true

# The orders that wait already keep their three days.
start second --approval-time 100ms
order di 400
order ed 50000
ends_with di 'not decided in time'
ends_with ed Declined
troupe call Customer/ann decide '{"id": "1", "approved": true}'
troupe call Customer/bob decide '{"id": "1", "approved": false}'
troupe call Customer/cy cancelWorkflow '{"id": "1"}'
ends_with ann '"payment":'
ends_with bob rejected
ends_with cy cancelled

[[ $(troupe state Customer/ann) == '{"bought":["tea"]}' ]]
[[ $(sort "$work/ledger.log" | tr '\n' ,) == \
  'charged 100,charged 200,charged 300,charged 400,refunded 200,refunded 300,refunded 400,' ]]
ended completed 1
ended declared_error 3
ended cancelled 1
ended failed 0
