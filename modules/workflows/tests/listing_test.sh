#!/usr/bin/env bash
# listing_test.sh TROUPE NODE: `troupe actors workflows` lists workflows by their status, also after
# a kill of their node, and activates only the actors that it shows. `troupe workflows` retries the
# stuck ones, or lets them fail. `troupe restore` lists those that it leaves out, and counts others.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
node=127.0.0.1:$((29300 + $$ % 300))
declare -A pids
trap 'echo "line $LINENO has failed" >&2; tail -n 20 "$work"/*.log >&2' ERR

start() {
  "$program" --name n1 --listen "$node" --data-dir "$work/data" >"$work/$1.log" 2>&1 &
  pids[n1]=$!
  until_true grep -qs ' ready ' "$work/$1.log"
}
until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
troupe() { "$command" "$@" --nodes "$node"; }
# lists 'ACTOR ID ...' ARGUMENT...
lists() { [[ $(troupe actors workflows "${@:2}" | cut -d ' ' -f 1,2 | xargs) == "$1" ]]; }
refuses() { [[ $(troupe actors workflows "${@:2}" 2>&1) =~ "$1" ]] && ! troupe actors workflows "${@:2}" 2>/dev/null; }
all_wait() { [[ $(troupe actors workflows | grep -c 'running waits for signal') == 3 ]]; }
active() { troupe status --json | grep -o '"actors":[0-9]*' | head -n 1 | cut -d : -f 2; }

start first
for who in ann bob cy dan; do troupe call Trip/$who book '{"id": "1"}'; done
troupe call Trip/ann book '{"id": "2"}'
troupe call Trip/bob decide '{"id": "1", "approved": false}'
troupe call Trip/ann decide '{"id": "2", "approved": true}'
until_true lists 'Trip/bob 1' --status failed
until_true lists 'Trip/ann 2' --status completed
until_true all_wait

kill -9 "${pids[n1]}"
wait "${pids[n1]}" 2>/dev/null || true
TRIPS_BUG=1 start second
[[ $(troupe actors count Trip --where '$workflows contains running') == 3 ]]
lists '' --status stuck
lists 'Trip/bob 1' --status failed
[[ $(active) == 1 ]]
lists 'Trip/ann 1 Trip/cy 1 Trip/dan 1' --status running
lists 'Trip/ann 1 Trip/ann 2 Trip/bob 1' Trip --limit 3
lists 'Trip/cy 1' Trip/c

# A workflow is found by its id alone, and shown with its steps.
said=$(troupe workflows show 2)
[[ $said == 'Trip/ann 2 Trip.book completed'*'arguments: {"id":"2","nights":0}'*'call Hotel.reserve on Hotel/ritz: done'* ]]
[[ $said == *'signal "decide": done'*'answer:    {"id":"2","approved":true}' ]]
[[ $(troupe workflows show 1 | grep -c '^Trip/') == 4 ]]
[[ $(troupe workflows show Trip/bob 1 --json) == '{"workflow":{"id":"1"'*'"actor":"Trip/bob"}' ]]
[[ $(troupe workflows show 3 2>&1) == *'no actor remembers a workflow with the id "3"' ]]
[[ $(troupe workflows show 2>&1) == *'workflows show: expected an id'* ]]
get() { curl --silent --noproxy '*' "http://$node/workflows?$1"; }
[[ $(get id=2) == '{"workflows":[{"id":"2"'*'"actor":"Trip/ann"}],"next":null,"errors":[]}' ]]
[[ $(get status=late) == *'"status":400'*'parameter status: expected one of running'* ]]
[[ $(get type=Hotel) == *'type Hotel has no workflows'* ]]
paged=() after=
while page=$(get "limit=1$after"); [[ $page =~ \"id\":\"(.)\".*\"actor\":\"([^\"]*)\".*\"next\":\"([^\"]*)\" ]]; do
  paged+=("${BASH_REMATCH[2]} ${BASH_REMATCH[1]}") after="&after=${BASH_REMATCH[3]}"
done
[[ ${paged[*]} == 'Trip/ann 1 Trip/ann 2 Trip/bob 1 Trip/cy 1 Trip/dan 1' ]]

troupe call Trip/dan book '{"id": "wrong"}'
until_true lists 'Trip/dan wrong' --status stuck
troupe compensate Trip/dan wrong
until_true lists 'Trip/dan wrong' --status cancelled
[[ $(troupe actors count Trip --where '$workflows contains stuck') == 0 ]]
refuses 'type Hotel has no workflows' Hotel
refuses 'completed, failed, cancelled, got "late"' --status late

for who in ann anna bob cy; do troupe call Trip/$who book '{"id": "bug"}'; done
until_true lists 'Trip/ann bug Trip/anna bug Trip/bob bug Trip/cy bug' --status stuck
[[ $(troupe workflows retry 'Trip/an*') == 'retried: 2' ]]
[[ $(troupe workflows retry Trip/ann other) == 'retried: 0' ]]
[[ $(troupe workflows fail Trip/ann 2>&1) == *'add --yes to confirm this'* ]]
[[ $(troupe workflows retry 2>&1) == *'expected show, retry or fail, then TYPE/KEY'* ]]
[[ $(troupe workflows fail Trip/ann --yes) == 'failed: 1' ]]
until_true lists 'Trip/ann bug Trip/bob 1' --status failed
lists 'Trip/anna bug Trip/bob bug Trip/cy bug' --status stuck

kill -9 "${pids[n1]}"
wait "${pids[n1]}" 2>/dev/null || true
start corrected
troupe workflows retry '*'
until_true lists '' --status stuck
until_true lists 'Trip/ann 1 Trip/anna bug Trip/bob bug Trip/cy 1 Trip/cy bug Trip/dan 1' --status running

troupe backup "$work/backup"
troupe actors rm Trip/cy
said=$(troupe restore "$work/backup" --actor Trip/cy)
[[ $said == *'2 open and 0 ended'*'"1" (running)'*'"bug" (running)'* ]]
lists '' Trip/cy
said=$(troupe restore "$work/backup" --yes --without Hotel) || true  # It refuses Trip/cy now.
[[ $said == *' 6 workflows go on'*'the cluster is held'* ]]
lists 'Trip/dan 1' Trip/d --status running
