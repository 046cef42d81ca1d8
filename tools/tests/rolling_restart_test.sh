#!/usr/bin/env bash
# rolling_restart_test.sh TROUPE PROGRAM CALLER [NEW_PROGRAM]: `troupe rolling-restart` restarts three
# nodes while a client makes calls. No call may fail, be lost or run twice. With NEW_PROGRAM, the
# nodes come back as that program. With a node missing, the command must refuse. `troupe remove-node`
# then ends the warning about that node.
set -euo pipefail

command=$1 program=$2 caller=$3 next=${4:-$2}
work=$(mktemp -d)
port=$((27000 + $$ % 2000))
seeds=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
end() {
  touch "$work/end"
  pkill -9 -f "$work/data" || true
  wait
  rm -rf "$work"
}
trap 'end 2>/dev/null' EXIT
trap 'tail -n 20 "$work"/*.log >&2' ERR

# Starts a node again whenever it has ended, as systemd does.
supervise() {
  local run=$program
  while [[ ! -e $work/end && ! -e $work/end$1 ]]; do
    "$run" --name "n$1" --listen "127.0.0.1:$((port + $1))" --join "$seeds" --expect 3 \
      --data-dir "$work/data$1" >>"$work/n$1.log" 2>&1 || true
    run=$next
  done
}
for i in 1 2 3; do supervise "$i" & done
whole() { "$command" status --nodes "$seeds" --json 2>/dev/null | grep -q '"healthy":true,"nodes_up":3,'; }
await_whole() { for _ in {1..300}; do whole && return; sleep 0.1; done; return 1; }
await_whole

touch "$work/count"
{ while [[ -e $work/count ]]; do "$caller" ${seeds//,/ }; done; } >"$work/counted" 2>"$work/failed" &
counting=$!
timeout 60 "$command" rolling-restart --nodes "$seeds" --watch 1
rm "$work/count"
wait "$counting"
cat "$work/failed"
[[ ! -s $work/failed ]]
lines=$(wc -l <"$work/counted")
((lines >= 10))
diff <(seq "$lines" | sed 's/^/Counter\/visits is /') "$work/counted"
echo "$lines calls, none lost"

# Without n3, a restart would leave only one replica.
touch "$work/end3"
pkill -9 -f "$work/data3"
! timeout 60 "$command" rolling-restart --nodes "$seeds" --patience 3 2>"$work/refused" || exit 1
grep 'no node can be missed now.*n3' "$work/refused"

status() { "$command" status --nodes "$seeds"; }
[[ $(status) == *'`troupe remove-node n3`'* ]]
! "$command" remove-node n3 --nodes "$seeds" || exit 1  # A single replica would answer calls.
for _ in {1..50}; do ! "$command" remove-node n3 --yes --nodes "$seeds" || break; sleep 0.1; done
[[ $(status) != *'n3 is down'* ]]

# One of the two that are left has the only vote. Without it, the cluster is in a bad state.
voter=$("$command" status --nodes "$seeds" --json | grep -oP '"voters":\["n\K\d(?="\])')
touch "$work/end$voter"
pkill -9 -f "$work/data$voter"
is_bad() { status >/dev/null && return 1 || (($? == 3)); }
for _ in {1..30}; do ! is_bad || break; sleep 0.1; done
is_bad
