#!/usr/bin/env bash
# waiting_methods_test.sh TROUPE TILLS RENAMED: several builds check whether they can go on with the
# methods that wait in a node. Then a build with declared renames takes over, and is taken back.
set -Eeuo pipefail

command=$1 first=$2 renamed=$3
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../../../../tests/work_directory.sh"
: "${work:?}"
node=127.0.0.1:$((17800 + $$ % 300))
export TILL=http://$node/actors/Till/main/charge
pids=()
trap 'echo "failed in line $LINENO" >&2; tail -n 30 "$work"/*.log >&2' ERR

until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
troupe() { "$command" "$@" --nodes "$node"; }
has_state() { [[ $(troupe state Till/main) == "$1" ]]; }
deploy() {
  ((${#pids[@]} == 0)) || { kill -9 "${pids[@]}" && wait; } 2>/dev/null
  rm -f "$work/node.log"
  "$1" --name n1 --listen "$node" --shards 2 --data-dir "$work/data" >"$work/node.log" 2>&1 &
  pids=($!)
  until_true grep -qs ' ready ' "$work/node.log"
}
# check CODE PROGRAM BUILD TEXT...: the check ends with this code, and says this.
check() {
  local code=0
  BUILD=$3 "$2" --check-backup "$work/backups" >"$work/check.log" 2>&1 || code=$?
  [[ $code == "$1" ]]
  for text in "${@:4}"; do grep -qF -- "$text" "$work/check.log"; done
}

deploy "$first"
for key in told reminded; do troupe call "Buyer/$key" plan; done
for key in called transacts fetches; do
  curl -s -o /dev/null --max-time 1 --json '{}' "http://$node/actors/Buyer/$key/buy" || true
done
troupe call Buyer/orders order '{"id": "1"}'
until_true has_state '{"charges":5}'
troupe backup "$work/backups" >/dev/null 2>&1

check 0 "$first" same 'waiting methods of Buyer: 5 of 5 fit'
check 0 "$first" longer 'waiting methods of Buyer: 5 of 5 fit'
check 0 "$first" slower 'waiting methods of Buyer: 5 of 5 fit'
check 1 "$first" dearer 'waiting methods of Buyer: 0 of 5 fit' 'does not fit the backup: 5 problems' \
  'problem: Buyer/called, its waiting Buyer.buy: it would be paused, because its replay calls Till.charge on Till/main with other arguments' \
  'problem: Buyer/reminded, its waiting reminder' 'problem: Buyer/fetches, its waiting Buyer.buy'
check 1 "$first" free 'waiting methods of Buyer: 0 of 5 fit' 'but has not replayed its effect Till.charge'
check 2 "$first" curious 'its replay waits for Till.price on Till/other' \
  'waiting methods of Buyer: 0 of 5 fit, 5 not checked' 'some of its actors need a running node'
check 0 "$renamed" same 'waiting methods of Buyer: 5 of 5 fit' 'workflows of Buyer: 1 of 1 fit'
has_state '{"charges":5}'

deploy "$renamed"
until_true has_state '{"count":5}'
troupe call Buyer/orders approve '{"id": "1"}'
[[ $(troupe call Buyer/orders bookResult '{"id": "1"}') == '{"cents":900}' ]]
curl -fsS --json '{"id": "1"}' "http://$node/actors/Buyer/orders/orderResult" | grep -qF 900
curl -fsS --json '{"cents": 1}' "$TILL"
deploy "$first"
until_true has_state '{"charges":6}'
