#!/usr/bin/env bash
# schemas_test.sh TROUPE SAVINGS LATER: an account with 100 meets later versions of its program, on
# its disk and in a backup, as docs/guide/schemas.md describes.
set -euo pipefail

command=$1 savings=$2 later=$3
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/work_directory.sh"
node=127.0.0.1:$((28000 + $$ % 2000))
pids=()
trap 'tail -n 20 "$work"/*.log >&2' ERR
flags=(--name n1 --listen "$node" --shards 4)

# start DIRECTORY COMMAND...: ends the running node, and starts another.
start() {
  stop
  : >"$work/node.log"
  "${@:2}" "${flags[@]}" --data-dir "$work/$1" >>"$work/node.log" 2>&1 &
  pids=($!)
  until grep -q ' ready ' "$work/node.log"; do kill -0 $! && sleep 0.05 || return 1; done
}
stop() {
  ((${#pids[@]} == 0)) || { kill "${pids[@]}" && wait; }
  pids=()
}
# refused TEXT COMMAND...: the command fails, and says TEXT.
refused() {
  if timeout 20 "${@:2}" >"$work/refused.log" 2>&1; then return 1; fi
  grep -qF -- "$1" "$work/refused.log"
}
balance_is() { "$command" call "$1/ann" deposit '{"amount": 0}' --nodes "$node" | grep -qw "$2"; }

start disk "$savings"
"$command" call Savings/ann deposit '{"amount": 100}' --nodes "$node"
"$command" backup "$work/first" --nodes "$node"
stop

# Careless changes are refused.
refused '`balance` is field 0 of Renumbered in the cluster and field 1 in node n1' \
  env VERSION=renumbered "$later" "${flags[@]}" --data-dir "$work/disk"
refused 'give it its old id: `interface NewName @0xf161b92a749e44dc`' \
  env VERSION=other "$later" "${flags[@]}" --data-dir "$work/disk"
start new1 env VERSION=renumbered "$later"
refused '`balance` is field 0 of Renumbered in the backup' "$command" restore "$work/first" --nodes "$node"

# An interface with its old id has its actors, on the disk and in old and new backups.
start disk env VERSION=renamed "$later"
balance_is SavingsAccount 100
"$command" backup "$work/renamed" --nodes "$node"
for backup in first renamed; do
  start "new-$backup" env VERSION=renamed "$later"
  "$command" restore "$work/$backup" --release-as-service --nodes "$node"
  balance_is SavingsAccount 100
done

# A retired type is left out of restores.
start disk env VERSION=other "$later" --retire SavingsAccount
"$command" status --nodes "$node" | grep -F 'SavingsAccount (retired)'
"$command" call Deposits/ann deposit '{"amount": 7}' --nodes "$node"
"$command" backup "$work/retired" --nodes "$node"
start new2 env VERSION=other "$later"
refused 'add --without Savings' "$command" restore "$work/first" --nodes "$node"
"$command" restore "$work/first" --without Savings --nodes "$node"
"$command" restore "$work/retired" --release-as-service --nodes "$node" |
  grep 'left out the actors of SavingsAccount'
balance_is Deposits 7
