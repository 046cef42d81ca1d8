#!/usr/bin/env bash
# bugs_test.sh TROUPE NODE: real crashes and endless loops in three real nodes, which a supervisor
# restarts. Each bug costs its call or its actor, and at most one restart, unless it damages memory.
set -euo pipefail

troupe=$1 program=$2
pids=()
source "$(dirname "$0")/../work_directory.sh"
trap 'tail -n 30 "$work"/*.log >&2' ERR
ulimit -c 0
ulimit -m 200000  # A node takes this for its limit of memory, though the kernel does not enforce it.
port=$((29000 + $$ % 2000))
seeds=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))

# Starts a node again whenever it has ended, and writes its exit code into the file `ends`.
supervise() {
  trap 'kill -9 $! 2>/dev/null; exit' TERM
  while :; do
    "$program" --name "n$1" --listen "127.0.0.1:$((port + $1))" --join "$seeds" --expect 3 \
      --workers 2 --shards 16 --data-dir "$work/data$1" >>"$work/n$1.log" 2>&1 &
    wait $! 2>/dev/null || echo $? >>"$work/ends"
  done
}
: >"$work/ends"
for i in 1 2 3; do
  (trap - EXIT ERR; supervise "$i") &
  pids+=($!)
done
trap 'kill "${pids[@]}"; wait; end 2>/dev/null' EXIT

# An endless loop ends its node after 9 s of processor time, which a busy machine grants only slowly.
eventually() {
  for _ in {1..1500}; do ! "$@" || return 0; sleep 0.1; done
  echo "never true: $*" >&2
  return 1
}
whole() { "$troupe" status --nodes "$seeds" --json 2>/dev/null | grep -q '"healthy":true,"nodes_up":3,'; }
call() { "$troupe" call "$@" --nodes "$seeds" 2>&1; }
ended() { [[ $(paste -s "$work/ends") == "$1" ]]; }

eventually whole
for i in {1..8}; do call "Buggy/k$i" add '{"by": 7}' >/dev/null; done

# check PLACE BUG CODE ERROR: commits the bug. The error of this call, or of the next one if this one
# succeeds, must contain ERROR. Exactly one node must end, with CODE; or none, if CODE is empty.
check() {
  local key="${1// /-}-$2" said
  echo "$2 in $1"
  : >"$work/ends"
  if said=$(call "Buggy/$key" hit "{\"place\": \"$1\", \"bug\": \"$2\"}"); then
    eventually ended "$3"
    said=$(call "Buggy/$key" value || true)
  fi
  [[ $said == *"$4"* ]] || { echo "expected '$4', got: $said" >&2; return 1; }
  for i in {1..8}; do [[ $(call "Buggy/k$i" value) == *7* ]]; done
  eventually ended "$3"
  eventually whole
  ended "$3"
}

# An operator deals with a dead letter and a paused run, from the shell and by HTTP.
operate() { "$troupe" "$@" --nodes "$seeds" 2>&1; }
says() { [[ $("${@:2}") == $1 ]]; }
http() { curl -sS "${@:2}" "http://127.0.0.1:$((port + 1))$1"; }
metrics() { for i in 1 2 3; do curl -sS "http://127.0.0.1:$((port + i))/metrics"; done; }
call Buggy/teller hit '{"place": "told", "bug": "fail"}' >/dev/null
eventually says '1 dead letter waits for an operator: Buggy.hit on Buggy/bad: *' operate status
says $'*\ntroupe_dead_letters 1\n*' metrics
says '*caller:    Buggy/teller*{"place":"method","bug":"fail"}*a bad build*' operate dead-letters show
says 'retried: 1' operate dead-letters retry 'Buggy/b*'
eventually says '*"params":{"place":"method","bug":"fail"}*"count":1,*' http /dead-letters/Buggy%2Fbad
says '*never runs; add --yes*' operate dead-letters discard Buggy/bad
says '*expected show, retry or discard*' http '/dead-letters/*/end' -X POST
says '*"count":1,*' http '/dead-letters/*/discard' -X POST
says '' operate dead-letters

says '*is paused*has crashed node*' call Buggy/half hit '{"place": "after a call", "bug": "abort"}' --timeout 8s
eventually whole
eventually says '1 run is paused and holds its actor: Buggy.hit on Buggy/half*' operate status
says $'*\ntroupe_runs_paused 1\n*' metrics
says '*"paused":true*"effects":?"Buggy.add on Buggy/witness"?*' http /runs
says 'ended: 1' operate runs end "$(operate runs | grep -o '^[0-9a-f]*')" --yes
says '*0*' call Buggy/half value
says '*1*' call Buggy/witness value

check method null 139 "Buggy.hit on Buggy/method-null has crashed node"
grep -h -A12 'an actor has crashed this node cause=SIGSEGV actor=Buggy/method-null in=Buggy.hit' \
  "$work"/n?.log | grep -q 'at .*CommitRealBug'
check "after a wait" raise 136 "(SIGFPE), so the call is given up"
check chain bus 135 "(SIGBUS)"
check save abort 134 "(SIGABRT)"
check child terminate 134 "(SIGABRT)"
check method overflow 139 "(SIGSEGV)"
check offload overflow 139 "(SIGSEGV)"
# On a busy machine, this method reaches its block_limit first, and the error then says that.
check method hog 134 ", so the call is given up"
grep -q 'cause=out of memory actor=Buggy/method-hog' "$work"/n?.log
check offload hog 134 "(out of memory)"
check method alarm 142 "(SIGALRM)"
check method thread 134 "(SIGABRT in a thread)"
check method wild 139 "(SIGSEGV)"
grep -q 'an actor has crashed this node cause=SIGSEGV actor=Buggy/method-wild' "$work"/n?.log
check pool exit 1 "(exit())"
check method _exit 3 "(exit())"
check reminder null 139 "is suspended: OnReminder on Buggy/reminder-null has crashed node"
check method sleep "" "has blocked a worker of node"
check method await "" "has blocked a worker of node"
check "after a wait" spin 1 "run long or blocking work with Offload()"

# A write into freed memory crashes a later malloc(), so it takes further crashes to find the call.
# If the call is answered before the first of them, nothing is retried and that one is the last.
for place in method told; do
  echo "heap in $place"
  : >"$work/ends"
  said=$(call Buggy/heap hit "{\"place\": \"$place\", \"bug\": \"heap\"}") ||
    [[ $said == *"Buggy.hit on Buggy/heap has crashed node"*"it seems to damage memory"* ]]
  eventually test -s "$work/ends"
  # The last trial begins about a second after the cluster is whole.
  for _ in {1..6}; do
    before=$(wc -l <"$work/ends")
    eventually whole
    sleep 2
    (($(wc -l <"$work/ends") > before)) || break
  done
  (($(wc -l <"$work/ends") <= 4))
  for i in {1..8}; do [[ $(call "Buggy/k$i" value) == *7* ]]; done
done
grep -q 'this node has crashed cause=SIG[A-Z]* suspect=Buggy/heap in=Buggy.hit' "$work"/n?.log
"$troupe" status --nodes "$seeds" --json | grep -q '"crashes":\[.*"An unknown fault\|may have crashed'

# A signal from outside is no actor's fault.
: >"$work/ends"
pkill -SEGV -f "$work/data1"
eventually ended 139
grep -q 'this node has crashed cause=SIGSEGV' "$work/n1.log"
eventually whole
