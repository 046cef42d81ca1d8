#!/usr/bin/env bash
# signals_test.sh TROUPE BIN: 100 volunteers search for signals, and a node is killed in mid-run.
# The sample compares its result with that of one thread. Exactly the liars must be set aside.
set -Eeuo pipefail

command=$1 program=$2/troupe-signals
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
pids=()
trap 'echo "failed: $BASH_COMMAND" >&2; tail -n 20 "$work"/*.log >&2' ERR

await() { for _ in {1..3000}; do grep -qs "$1" "$work/run.log" && return; sleep 0.02; done; false; }
first() { sed -nE "/$1/{s//\1/p;q}" "$work/run.log"; }

"$command" run -n 1 "$program" --picture "$work/signals.svg" >"$work/run.log" 2>&1 &
pids+=($!)
await 'waiting for:'
join=$(first '.*--join (.*)')
"$program" --crowd --join "$join" >"$work/crowd.log" 2>&1 &
pids+=($!)
# A real volunteer, too. The crowd is slow, so this one gives one vote to most chunks.
"$program" --volunteer --join "$join" --name ann --threads 1 >"$work/ann.log" 2>&1 &
pids+=($!)

await '250 chunks are confirmed'
kill -9 "$(first '.*pid ([0-9]+),.*rank 0.*')"
wait "${pids[0]}"
grep -q 'the team starts again' "$work/run.log"
grep "12 signals in 1500 chunks, .*; set aside: $(echo liar-{0..9})\$" "$work/run.log"
grep -q '</svg>' "$work/signals.svg"
kill "${pids[@]:1}"
wait "${pids[1]}"
wait "${pids[2]}"
