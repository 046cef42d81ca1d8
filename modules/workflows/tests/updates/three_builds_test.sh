#!/usr/bin/env bash
# three_builds_test.sh TROUPE SHOP: a build changes a workflow and forgets the marker. The check says so
# beforehand, but it is deployed anyway. The fixed build then lets the workflows of all three go on.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../../tests/work_directory.sh"
node=127.0.0.1:$((16500 + $$ % 300))
pids=()
trap 'echo "failed in line $LINENO" >&2; tail -n 30 "$work"/*.log >&2' ERR

deploy() {
  ((${#pids[@]} == 0)) || { kill "${pids[@]}" && wait; }
  BUILD=$1 EFFECTS=$work/effects "$program" --name n1 --listen "$node" --shards 2 \
    --data-dir "$work/data" >"$work/$1.log" 2>&1 &
  pids=($!)
  until_true grep -qs ' ready ' "$work/$1.log"
}
until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
troupe() { "$command" "$@" --nodes "$node"; }
call() { troupe call Shop/s "$1" "{\"id\": \"$2\"}"; }
shows() { [[ $(call describeWorkflow "$1") == *"$2"* ]]; }
measures() { grep -qxF "$1" <<<"$(curl -sS "$node/metrics")"; }
begin() { for id; do call order "$id" && until_true shows "$id" 'waits for signal'; done; }
# check CODE BUILD TEXT...: against the running node, the check ends with this code, and says this.
check() {
  local code=0
  troupe backup - --temporary 2>/dev/null |
    BUILD=$2 EFFECTS=$work/effects_of_checks "$program" --check-backup - >"$work/check.log" 2>&1 ||
    code=$?
  [[ $code == "$1" ]]
  for text in "${@:3}"; do grep -qF -- "$text" "$work/check.log"; done
}

deploy old
begin old1 old2 old3
call notify mail
until_true grep -qs offload "$work/effects"
check 0 old 'workflows of Shop: 4 of 4 fit'
check 1 faulty 'workflows of Shop: 1 of 4 fit' \
  'problem: Shop/s, workflow "old3": its code differs from its history: step 1 was call Till.charge'
check 1 crashing 'workflows of Shop: 2 of 4 fit' \
  'problem: Shop/s, workflow "old1": its code has crashed: the process got SIGABRT' \
  'problem: Shop/s, workflow "old2": its code has thrown an exception that is no troupe::Error' \
  'no such price'

deploy faulty
begin faulty1 faulty2
call approve old1
until_true shows old1 '"stuck"'
measures 'troupe_workflows_stuck 1'
measures 'troupe_workflows_ended_total{type="Shop",method="fail",outcome="failed"} 0'
call fail 1
until_true measures 'troupe_workflows_ended_total{type="Shop",method="fail",outcome="failed"} 1'
measures 'troupe_workflow_compensations_failed_total{type="Shop",method="fail"} 1'
check 1 old 'problem: Shop/s, workflow "faulty1"' 'stuck workflows of Shop: 1 of 1 fit'
check 0 fixed 'workflows of Shop: 5 of 5 fit' 'stuck workflows of Shop: 1 of 1 fit'

deploy fixed
begin fixed1
for id in old2 old3 faulty1 faulty2 fixed1; do call approve $id; done
for id in old1 old2 old3 faulty1 faulty2 fixed1; do until_true shows $id '"completed"'; done
[[ $(troupe state Till/main) == \
  '{"charges":["old1","old2","old3","faulty1EUR","faulty2EUR","fixed1EUR"]}' ]]
[[ ! -e $work/effects_of_checks ]]
