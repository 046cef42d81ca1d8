#!/usr/bin/env bash
# history_test.sh TROUPE LEADERBOARD TRADE FILES_NODE: lists the past of actors with maps and with
# transactions, and names the blobs that a restore from an archive lacks.
set -euo pipefail
leaderboard=$2 trade=$3 files_node=$4
# shellcheck source-path=SCRIPTDIR
source "$(dirname "${BASH_SOURCE[0]}")/archiving.sh"

call() { troupe call "$@" >/dev/null; }
past() { troupe history "$@" --from "$place" | sed -E 's/[0-9-]{10}T[0-9:.]{12}Z/TIME/'; }

place=$work/boards
new_cluster "$leaderboard"
board='Leaderboard/nörth \xff/1'
call "$board" add '{"player": "ann", "points": 5}'
call Leaderboard/south add '{"player": "eve", "points": 9}'
start_archiver "$place"
call "$board" remove '{"player": "ann"}'
await_point "$place"
removed=$(newest_point "$place")
troupe actors rm Leaderboard/south >/dev/null
await_point "$place"
kill_now archiver n1
diff <(past Leaderboard/south | grep -v ranking) - <<'END'
TIME  {}
  scores["eve"] = 9
TIME  erased
END
past "$board" --json | head -n 1 | grep -F '{"map":"scores","key":"ann","value":5}'
[[ $(past "$board" | wc -l) -gt 3 ]]
[[ $(past leaderboard/south --json --since "$removed" | tail -n 1) == '{"time":"TIME","state":null}' ]]
[[ $(past Leaderboard/south --until "$removed") != *erased* ]]
fails_with 'the nearest known is Leaderboard' troupe history Leaderbord/south --from "$place"
fails_with 'has no actor Leaderboard/west at any point' troupe history Leaderboard/west --from "$place"
fails_with 'has nothing as old as' troupe history Leaderboard/south --from "$place" --until -1d
fails_with 'is no archive' troupe history Leaderboard/south --from "$work/n1"

# The buyer gets the sword in each trade, and loses it again, because she cannot pay.
place=$work/trades
new_cluster "$trade"
call Player/seller give '{"item": "sword", "count": 1}'
call Player/buyer give '{"item": "gold", "count": 1}'
start_archiver "$place"
run trades curl -s -o /dev/null -H 'Content-Type: application/json' --noproxy '*' \
  -d '{"seller": "Player/seller", "buyer": "Player/buyer", "item": "sword", "gold": 2}' \
  "$TROUPE_NODES/actors/Market/m[1-1000000]/sell"
is_in_transaction() { says 'is in a transaction' troupe history Player/seller --from "$place"; }
until_true is_in_transaction
kill_now archiver trades
[[ $(past Player/seller) == 'TIME  {"items":{"sword":1}}' ]]
[[ $(past Player/buyer) == 'TIME  {"items":{"gold":1}}' ]]

place=$work/files
new_cluster "$files_node"
echo old | troupe files put - old
troupe backup "$work/backup" >"$work/backup.log" 2>&1
echo new | troupe files put - new
start_archiver "$place"
kill_now archiver
restore_lacks() {  # COUNT [FLAG...]
  local code=0
  troupe restore "$place" "${@:2}" >"$work/said.log" 2>&1 || code=$?
  ((code == 3))
  has_said said "this cluster lacks $1 that the restored actors name"
  [[ $(grep -c '^  blob [0-9a-f]\{16\} of 4 bytes, in StoredFiles/' "$work/said.log") == "$1" ]]
}
new_cluster "$files_node"
restore_lacks 2
actor=$(sed -n 's/^  blob .* in //p' "$work/said.log" | head -n 1)
fails_with 'an archive has no blobs' troupe restore "$place" --only-blobs
says 'restored 1 blobs' troupe restore "$work/backup" --only-blobs
troupe release --as-service >/dev/null
[[ $(troupe files get old -) == old ]]
restore_lacks 1 --actor "$actor"
