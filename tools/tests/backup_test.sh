#!/usr/bin/env bash
# backup_test.sh TROUPE BANK: backs up a cluster of three nodes while money is transferred, and
# restores it into a cluster of one node with another number of shards.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/work_directory.sh"
port=$((17000 + $$ % 2000 * 5))
pids=()
trap 'tail -n 20 "$work"/*.log >&2' ERR

seeds=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
for i in 1 2 3; do
  "$program" --name "n$i" --listen "127.0.0.1:$((port + i))" --join "$seeds" --expect 3 \
    --log-level warning >"$work/n$i.log" 2>&1 &
  pids+=($!)
done
for _ in {1..300}; do
  ! "$command" status --nodes "$seeds" --json 2>/dev/null | grep -q '"healthy":true,"nodes_up":3,' || break
  sleep 0.1
done

accounts=20
call() { "$command" call "$@" --nodes "$seeds" >/dev/null; }
for ((i = 0; i < accounts; ++i)); do call "Account/$i" deposit '{"amount": 1000}'; done

"$command" backup "$work/all" --nodes "$seeds"
touch "$work/go"
{
  i=0
  while [[ -e $work/go ]]; do
    i=$((i + 1))
    call "Account/$((i % accounts))" transfer "{\"to\": \"Account/$((i * 7 % accounts))\", \"amount\": 1}"
  done
} &
pids+=($!)
sleep 0.5
"$command" backup "$work/all" --nodes "$seeds" | grep '000002-changes.backup is whole'
rm "$work/go"
wait "${pids[-1]}"
"$command" backup --verify "$work/all" | grep "is whole: $accounts actors"

# One actor gets its old state back, once it is erased.
first=$work/all/000001-full.backup
call Account/3 deposit '{"amount": 5000}'
! "$command" restore "$first" --actor Account/3 --nodes "$seeds" 2>"$work/refused" || exit 1
grep -q "Account/3 has another state" "$work/refused"
"$command" actors rm Account/3 --nodes "$seeds"
"$command" restore "$first" --actor Account/3 --nodes "$seeds" | grep 'restored 1 actors'
"$command" call Account/3 balance --nodes "$seeds" | grep -w 1000

# A whole restore into the running cluster is refused, and brings back nothing.
"$command" actors rm Account/4 --nodes "$seeds"
! "$command" restore "$first" --nodes "$seeds" 2>"$work/refused" || exit 1
grep -q "this cluster is in use: .* add --yes" "$work/refused"
[[ $("$command" actors count Account --nodes "$seeds") == $((accounts - 1)) ]]
"$command" restore "$first" --yes --nodes "$seeds" >/dev/null 2>&1 || true  # Others have changed.
[[ $("$command" actors count Account --nodes "$seeds") == "$accounts" ]]

# The cluster is held now. It can be read, but not written, until it is released.
fails() { ! "$command" "${@:2}" --nodes "$seeds" 2>"$work/refused" && grep -qF -e "$1" "$work/refused"; }
[[ $("$command" status --nodes "$seeds" --json) == *'"held":true'* ]]
call Account/4 balance
fails 'until an operator runs `troupe release`' call Account/4 deposit '{"amount": 1}'
fails 'until an operator runs `troupe release`' actors rm Account/4
fails 'waits for `troupe release`' restore "$first"
fails 'expected either --as-service or --as-copy' release
fails 'names or addresses of hosts' release --as-copy --allow https://pay.example/
"$command" release --as-copy --allow Pay.example:8443 --nodes "$seeds" | grep 'only pay.example:8443'
call Account/4 deposit '{"amount": 1}'
[[ $("$command" status --nodes "$seeds") == *'a copy, which reaches only pay.example:8443'* ]]
fails 'a copy never becomes the service' release --as-service
"$command" backup "$work/copy" --nodes "$seeds"
fails 'the backup is that of a copy' restore "$work/copy" --yes --release-as-service

# total BACKUP PORT: restores a backup into a new cluster, and sets `sum` to the sum of all accounts.
# Do not call it in a subshell, or nobody ends the new node.
total() {
  local i balance node=127.0.0.1:$2
  sum=0
  "$program" --name "m$2" --listen "$node" --shards 7 >"$work/m$2.log" 2>&1 &
  pids+=($!)
  until grep -q ' ready ' "$work/m$2.log"; do sleep 0.1; done
  "$command" restore "$1" --release-as-service --nodes "$node" >&2
  # The backup may contain deposits that were sent as one-way calls and had not arrived. The
  # restored cluster delivers them soon.
  sleep 0.5
  for ((i = 0; i < accounts; ++i)); do
    balance=$("$command" call "Account/$i" balance --nodes "$node" | tr -dc 0-9)
    sum=$((sum + balance))
  done
}
total "$first" $((port + 4))
[[ $sum == $((accounts * 1000)) ]] || { echo "quiet: $sum"; exit 1; }
total "$work/all" $((port + 5))
[[ $sum == $((accounts * 1000)) ]] || { echo "during transfers: $sum"; exit 1; }
printf x | dd of="$first" bs=1 seek=3 conv=notrunc status=none
! "$command" backup --verify "$work/all" 2>"$work/damaged" || exit 1
grep -q "000001-full.backup is damaged" "$work/damaged"
! "$command" restore "$work/all" --yes --nodes "$seeds" 2>"$work/damaged" || exit 1
grep -q "000001-full.backup is damaged" "$work/damaged"

# A backup does not build on a damaged file.
"$command" backup "$work/all" --nodes "$seeds" | grep '000003-full.backup is whole'
printf x | dd of="$work/all/000003-full.backup" bs=1 seek=3 conv=notrunc status=none
"$command" backup "$work/all" --keep 1 --nodes "$seeds" 2>"$work/damaged"
grep -q "warning: this backup is a full one, .*000003-full.backup is damaged" "$work/damaged"
[[ $(ls "$work/all") == 000004-full.backup ]]
