#!/usr/bin/env bash
# rollout_test.sh TROUPE SHOP SHOP2: a build with a marker is rolled out halfway and taken back, then
# rolled out and switched off. A build that makes workflows stuck is named by the status and a metric.
set -euo pipefail

troupe=$1 first=$2 second=$3
source "$(dirname "${BASH_SOURCE[0]}")/../../../../tests/work_directory.sh"
host=127.37.$(($$ / 250 % 250)).$(($$ % 250 + 1))
export TROUPE_NODES=$host:7101,$host:7102,$host:7103
pids=()
trap 'echo "failed in line $LINENO" >&2; "$troupe" markers >&2; tail -n 20 "$work"/*.log >&2' ERR

eventually() { for _ in {1..600}; do "$@" && return; sleep 0.1; done; return 1; }
says() { [[ $("$troupe" "${@:2}" 2>&1) == *"$1"* ]]; }
start() {
  BUILD=$2 EFFECTS=$work/effects "$1" --name "n$3" --listen "$host:710$3" --join "$TROUPE_NODES" \
    --workers 1 --shards 6 --data-dir "$work/data$3" >>"$work/n$3.log" 2>&1 &
  pids[$3]=$!
}
has_primaries() { "$troupe" status --json | grep -qE "\"name\":\"n$1\"[^}]*\"primaries\":[1-9]"; }
# deploy PROGRAM BUILD NODE...
deploy() {
  for i in "${@:3}"; do
    kill "${pids[i]}" && wait "${pids[i]}"
    start "$1" "$2" "$i"
    eventually says '3 nodes answer, and each of the 6 shards has 3 replicas' status
    eventually has_primaries "$i"
  done
}
each() { for shop in {1..20}; do "$troupe" call "Shop/$shop" "$1" "{\"id\": \"$2\"}" >/dev/null; done; }
charged() { [[ $("$troupe" state Till/main | grep -o "\"$1\"" | wc -l) == 20 ]]; }
completed() { [[ $("$troupe" actors workflows --status completed | wc -l) == "$1" ]]; }
order() { each order "$1" && eventually charged "$2"; }

for i in 1 2 3; do start "$first" old "$i"; done
eventually says 'All is well' status

deploy "$second" fixed 1
order halfway halfway
says 'Shop currency: off until all nodes have one build' markers
deploy "$first" old 1
each approve halfway
eventually completed 20

deploy "$second" fixed 1 2 3
order new newEUR
eventually says 'Shop currency: on; workflows on the new path: 20, on the old path: 0' markers Shop
says 'none needs the old path' markers Shop
"$troupe" markers off Shop currency
order off off
says 'switched off; workflows on the new path: 20, on the old path: 20' markers
each approve new
eventually says 'none needs the new path' markers

# This build knows only the new path, on which the waiting workflows are not.
deploy "$first" faulty 1
each approve off
eventually says 'does worse than the former build on n1. On n1, more workflows of Shop.order get' status
curl -sS "$host:7101/metrics" | grep -E '^troupe_build_worse\{build="[0-9a-f]{8}",sign="stuck_workflows"\} 1$'
