#!/usr/bin/env bash
# restore_test.sh TROUPE BANK: archives three nodes through rclone while money is transferred, and
# while a node and the archiver are killed. Then it destroys all their disks, and restores.
set -euo pipefail
program=$2
# shellcheck source-path=SCRIPTDIR
source "$(dirname "${BASH_SOURCE[0]}")/archiving.sh"

printf '[store]\ntype = local\n' >"$RCLONE_CONFIG"
bucket=$work/bucket place=rclone:store:$work/bucket
TROUPE_NODES=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
join() { start_node "$program" "$1" --shards 16 --join "$TROUPE_NODES" --expect 3; }
for i in 1 2 3; do join "$i"; done
for i in 1 2 3; do until_true has_said "n$i" ' ready '; done
start_transfers

fails_with 'the bucket or folder does not exist' troupe archive "$place" --dir "$work/local"
mkdir "$bucket"
start_archiver "$place" --dir "$work/local"
troupe call Account/ann deposit '{"amount": 7}' >/dev/null
await_point "$bucket"
calm=$(newest_point "$bucket")

kill_now n2
troupe call Account/ann deposit '{"amount": 1}' >/dev/null
await_point "$bucket"
degraded=$(newest_point "$bucket")
kill_now archiver
join 2
rm -r "$work/local"
start_archiver "$place" --dir "$work/local"
troupe actors rm Account/ann >/dev/null
await_point "$bucket"

# One actor comes back into the running cluster.
troupe history Account/ann --from "$place" >"$work/history.log"
diff <(cut -d' ' -f3 "$work/history.log") <(printf '%s\n' '{"balance":'{7,8}'}' erased)
says 'restored 1 actors' troupe restore "$place" --actor Account/ann --at "$calm"
says '{"balance":7}' troupe call Account/ann balance

await_point "$bucket"
last=$(newest_point "$bucket")
kill_now n1 n2 n3 archiver transfers
rm -r "$work"/n[123] "$work/local"

restores_exactly "$program" "$place"
[[ ! $restored < $last ]]
says '{"balance":7}' troupe call Account/ann balance
restores_exactly "$program" "$place" --at "$degraded"
[[ $restored == "$degraded" ]]
says '{"balance":8}' troupe call Account/ann balance

# Under this load, most points have deposits under way.
for file in "$bucket"/*/*.changes; do
  at=$(sed -E 's/.*-(....)(..)(..T..)(..)(..\....Z)\..*/\1-\2-\3:\4:\5/' <<<"$file")
  says ' is whole: ' troupe backup --verify "$bucket" --at "$at"
  has_said said ' 0 calls under way' || break
done
restores_exactly "$program" "$bucket" --at "$at"
grep -q ' [1-9][0-9]* calls under way' "$work/restore.log"
[[ -z $(ls -A "$TMPDIR") ]]
