#!/usr/bin/env bash
# released_cluster_test.sh TROUPE TELLER: starts this version on the data directories of each cluster
# in released/cluster, and restores its backup. All work that the release has left open must be
# there, and must end with each effect made once. If this fails, your change breaks the clusters of
# users: see docs/formats.md. Do not record the files again.
set -euo pipefail

# The nodes also dial their recorded addresses, so they get their own network where that is allowed.
apart=(unshare --map-root-user --net sh -ec 'ip link set lo up; exec "$@"' sh)
if [[ ${2:-} != inside ]] && "${apart[@]}" true 2>/dev/null; then
  exec "${apart[@]}" "$0" "$1" inside
fi
bin=$(dirname "$(readlink -f "$1")")
# shellcheck source-path=SCRIPTDIR
source "$(dirname "${BASH_SOURCE[0]}")/teller.sh"

# Each purse KEY began with 100 cents, and its work moves some to KEY.to. These are both at the end.
ledger='
undecided          100  0  a client has died before it committed its transaction
busy                99  4  a one-way call that waits after an effect; the trade below adds 3
trade.payer         97  0  a transaction of a method has locked this purse, and waits for "busy"
keyed               95  5  an unanswered call with an idempotency key
paused-accepted     94  6  a paused run, which an operator accepts
paused-corrected    93  7  a paused run, which goes on with the correct build
stuck-compensated  100  0  a stuck workflow, which an operator lets compensate
stuck-corrected     91  9  a stuck workflow with an unread signal, which goes on with that build
saga               100  0  a workflow with compensations, which is rejected after the restart
undoing            100  0  a workflow that retries the request of a compensation
parent              88 12  a workflow that awaits its child
parent.child        88 12  that child
invoice             87 13  a workflow that retries a request and an Offload
charge              86 14  a method that retries a request
remind              85 15  a reminder that keeps failing
collect             84 16  a dead letter'

expect() {  # WHAT EXPECTED FOUND
  [[ $2 == "$3" ]] && return
  echo "$1: expected the first, got the second" >&2
  diff <(echo "$2") <(echo "$3") >&2
}

expect_result() {  # KEY WORKFLOW TEXT
  await_shown "$3" http "$actors/Purse/$1/$2Result?id=1"
}

# Prints "TYPE/KEY CENTS" for all actors, when the decided transaction has moved $1 cents.
expected_balances() {
  printf 'Purse/decided %d\nVault/vault %d\n' $((100 - $1)) "$1"
  awk 'NF { print "Purse/" $1, $2; print "Purse/" $1 ".to", $3 }' <<<"$ledger"
}
balances() {
  local names urls
  names=$(expected_balances 0 | cut -d' ' -f1)
  mapfile -t urls < <(awk -v base="$actors" '{ print base "/" $1 "/balance" }' <<<"$names")
  paste -d' ' <(echo "$names") \
    <(http -w '\n' "${urls[@]}" | sed -E '/^$/d; s/^\{"cents":(-?[0-9]+)\}$/\1/')
}
has_balances() { [[ $(balances) == "$(expected_balances "$1")" ]]; }
lists_nothing() { troupe "$@" >"$work/list.log" && ! grep -q Purse/ "$work/list.log"; }

# finish CENTS: with the faulty build running, finds all work, and brings it to its end. The decided
# transaction has moved CENTS.
finish() {
  await_open_work
  troupe runs accept Purse/paused-accepted --yes >"$work/repairs.log"
  troupe compensate Purse/stuck-compensated 1 >>"$work/repairs.log"
  pay_with_key >"$work/keyed.log" &
  pids[keyed]=$!

  rm "$work/provider/down"
  send gate add '{"cents": 1, "memo": {}}'
  send saga decide '{"id": "1", "approved": false}'
  send parent.child decide '{"id": "1", "approved": true}'
  troupe dead-letters retry Purse/collect >>"$work/repairs.log"
  wait "${pids[keyed]}"
  unset "pids[keyed]"
  expect "the answer to the retry" '{"left":95}' "$(<"$work/keyed.log")"
  await_shown '{"cents":94}' http "$actors/Purse/paused-accepted/balance"
  expect_result stuck-compensated order "an operator has told it to compensate"
  expect_result saga order "the order was rejected"
  expect_result undoing order "the order was rejected"
  expect_result parent delegate '{"paid":12}'
  expect_result invoice invoice '{"paid":13}'

  kill_nodes
  start_nodes
  expect_result stuck-corrected order '{"paid":9}'
  await "the balances" has_balances "$1" || true  # The comparison below shows what differs.
  await "the end of all runs" lists_nothing runs
  await "no dead letter" lists_nothing dead-letters
  expect "the answer to a later retry" '{"left":95}' "$(pay_with_key)"
  expect "the balances" "$(expected_balances "$1")" "$(balances)"
  kill_nodes

  # The provider has accepted each request under one key, and that is the key from before the kill.
  local keys
  keys=$(grep -v '^/remind/' "$work/provider/requests" | cut -d' ' -f1,2 | sort -u)
  expect "the idempotency keys" "$(sort "$work/keys")" \
    "$(grep -v -e '^/refund/saga ' -e '^/refund/stuck-compensated ' <<<"$keys")"
  expect "the accepted requests" \
    "$(printf '%s\n' "${retried[@]}" /refund/{saga,stuck-compensated} | grep -v ^/remind/ | sort)" \
    "$(grep -v ^/remind/ "$work/provider/requests" | grep ' 200$' | sort -u | cut -d' ' -f1 | sort)"

  rm -r "$work"/n?
  touch "$work/provider/down"
  : >"$work/provider/requests"
}

start_provider
for archive in "$here"/released/cluster/*.tar.xz; do
  rm -rf "$work/backups"
  (cd "$work" && cmake -E tar xf "$archive")
  start_nodes --faulty  # The directories are copies, so the nodes take some seconds to trust them.
  finish 2

  # The backup is from before the decided transaction.
  "$bin/$program" --provider "$work/provider" --check-backup "$work/backups" >"$work/check.log"
  start_nodes --faulty
  troupe restore "$work/backups" --release-as-service &>"$work/restore.log"
  finish 0
  echo "the open work of the cluster of $(basename "$archive" .tar.xz) has ended correctly"
done
