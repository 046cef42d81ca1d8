#!/usr/bin/env bash
# bad_update_test.sh TROUPE PROGRAM BAD_PROGRAM throw|crash: under load, `troupe rolling-restart`
# installs a build that throws or crashes. It must stop at the first node. The status, the log and the
# metrics must say what is wrong, and the command that it advises must take the build back.
set -euo pipefail

troupe=$1 good=$2 bad=$3
export FAULT=$4
pids=()
source "$(dirname "$0")/../../tests/work_directory.sh"
trap 'tail -n 20 "$work"/*.log >&2' ERR
ulimit -c 0
host=127.36.$(($$ / 250 % 250)).$(($$ % 250 + 1))
export TROUPE_NODES=$host:7101,$host:7102,$host:7103

# Starts the installed program again whenever it has ended, as systemd does.
supervise() {
  trap 'kill -9 $! 2>/dev/null; exit' TERM
  while :; do
    "$work/program" --name "n$1" --listen "$host:710$1" --join "$TROUPE_NODES" --expect 3 \
      --workers 1 --shards 12 --data-dir "$work/data$1" >>"$work/n$1.log" 2>&1 &
    wait $! 2>/dev/null || true
  done
}
load() {
  for ((i = 0; ; ++i)); do
    "$troupe" call "Counter/k$((i % 50))" add >/dev/null 2>&1 || true
    sleep 0.02
  done
}
install() { ln -sfn "$1" "$work/program"; }
eventually() {
  for _ in {1..300}; do ! "$@" || return 0; sleep 0.1; done
  echo "never true: $*" >&2
  return 1
}
says() { [[ $("$troupe" status "${@:2}" 2>&1 || true) == *"$1"* ]]; }
metrics() { for i in 1 2 3; do curl -s "$host:710$i/metrics" || true; done; }
has_metric() { grep -qE "$1" <<<"$(metrics)"; }

install "$good"
for i in 1 2 3; do
  (trap - EXIT ERR; supervise "$i") &
  pids+=($!)
done
trap 'kill "${pids[@]}"; wait; end 2>/dev/null' EXIT
eventually says '"healthy":true,"nodes_up":3,' --json
(trap - EXIT ERR; load) &
pids+=($!)

install "$bad"
! "$troupe" rolling-restart --watch 60 2>&1 | tee "$work/said" || exit 1
[[ $(grep -c ': exits$' "$work/said") == 1 ]]
node=$(grep -oP 'stopped after the restart of \K\w+' "$work/said")
grep -q "run: troupe rolling-restart --only $node\$" "$work/said"
if [[ $FAULT == throw ]]; then
  grep -q 'calls of Counter.add have failed .*a bad build' "$work/said"
  eventually says "calls of Counter.add on $node (build "
  eventually has_metric '^troupe_call_errors_total.type="Counter",method="add",kind="failed". [1-9][0-9]'
  logged=$(grep -c 'undeclared error.*method=Counter.add actor=Counter/k.*a bad build' "$work/$node.log")
  ((logged >= 1 && logged <= 10))
else
  eventually says "keeps crashing, so $node runs actors only where no other node can"
  eventually has_metric '^troupe_failovers_total [1-9]'
  eventually says '"healthy":true,"nodes_up":3,' --json
  for i in {1..24}; do "$troupe" call "Counter/new$i" add >/dev/null; done
fi
"$troupe" status || true
[[ $(metrics | grep '^troupe_build_info' | sort -u | wc -l) == 2 ]]
eventually has_metric '^troupe_cluster_voters.state="up". 3'

install "$good"
"$troupe" rolling-restart --only "$node" --watch 2
says "on all nodes"
for i in {1..24}; do "$troupe" call "Counter/later$i" add >/dev/null; done
