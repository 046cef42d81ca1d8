#!/usr/bin/env bash
# one_address_test.sh TROUPE FILES_NODE plain|certs: each command works through one forwarded port.
# The nodes have a network of their own. Where the commands run, the address of n1 is forwarded to
# n2, and those of n2 and n3 belong to nodes of the same names in another cluster.
set -euo pipefail

if (($$ != 1)); then  # All processes end with this script, because it is the first of a namespace.
  apart=(unshare --map-root-user --net --pid --fork --kill-child --mount-proc)
  { command -v socat && "${apart[@]}" ip link set lo up; } || exit 77
  exec "${apart[@]}" "$0" "$@"
fi
command=$1 program=$2 node_flags=() flags=() pids=()
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/work_directory.sh"
cd "$work"
trap 'echo "failed in line $LINENO" >&2; tail -n 20 said ./*.log >&2' ERR
if [[ $3 == certs ]]; then
  "$command" certs certs >/dev/null
  node_flags=(--certs certs/node) flags=(--certs certs/client)
fi
until_true() { for _ in {1..300}; do "$@" && return; sleep 0.1; done; return 1; }
behind() { "$@" & pids+=($!); }
troupe() { timeout "${limit:-60}" "$command" "$@" --nodes "${at:-localhost:7101}" "${flags[@]}"; }
says() { troupe "${@:2}" >said 2>&1 || true; grep -qF "$1" said; }

ip link set lo up
behind unshare --net sh -c 'ip link set lo up && touch apart && exec sleep 600'
inside=(nsenter --net --target $!)
until_true test -e apart
forward() {
  behind "${inside[@]}" socat "UNIX-LISTEN:to$2,fork" "TCP:127.0.0.1:$2,nodelay" 2>/dev/null
  behind socat "TCP-LISTEN:$1,bind=127.0.0.1,fork,nodelay" "UNIX:to$2" 2>/dev/null
}
# Starts a node again whenever it has ended in order.
supervise() {
  while true; do
    "${inside[@]}" "$program" --name "n$1" --listen "127.0.0.1:710$1" --data-dir "n$1" "${@:2}" \
      "${node_flags[@]}" >>"n$1.log" 2>&1 &
    echo $! >"n$1.pid"
    wait $! || return 0
  done
}
for i in 1 2 3; do
  behind supervise "$i" --join 127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103 --expect 3
done
for i in 2 3; do
  behind "$program" --name "n$i" --listen "127.0.0.1:710$i" --data-dir "other$i" "${node_flags[@]}" \
    --join 127.0.0.1:7102,127.0.0.1:7103 --expect 2 >"other$i.log" 2>&1
done
forward 7101 7102
at=127.0.0.1:7102 until_true says '"nodes_up":2' status --json
until_true says "All is well: 3 nodes answer" status

says "all 3 nodes answer here" doctor
limit=2 until_true says "All is well: 3 nodes answer" top
head -c 20M /dev/urandom >large
troupe files put large --replicas 3
for i in 1 2 3; do [[ -n $(find "n$i/blobs" -size +19M) ]]; done
troupe files get large - | cmp - large
says commit schema StoredFiles
for key in {a..h}; do says '"existed"' call "StoredFiles/$key" remove '{"name": "x"}'; done
actor=$(troupe actors ls StoredFiles | grep -oP 'StoredFiles/\w+' | tail -n 1)
troupe state "$actor"
says "is not suspended" resume "$actor"
limit=30 behind troupe trace "$actor" >traced 2>&1
is_traced() { troupe call "$actor" find '{"name": "x"}' >/dev/null && grep -q find traced; }
until_true is_traced
troupe backup backup
troupe rolling-restart --watch 0
says LOST recover --yes
says primary declare-lost 1 --yes

# A relay that has certificates does not answer an unauthenticated peer.
cluster=$(troupe status --json | grep -oP '^\{"cluster":"\K\w+')
knock() {
  printf "TROUPE\r\n\3\\$1\0\0\0\0\0\0\43\0%s/n9" "$cluster" |
    socat -t 5 - TCP:127.0.0.1:7101 >said 2>&1 || true
  grep -qa "knows no such member" said
}
if knock 0 || knock 1; then [[ $3 == plain ]]; else [[ $3 == certs ]]; fi

kill -9 "$(<n3.pid)"
troupe files get large - | cmp - large
until_true says "all actors are served" status
says "without n3 (not reached)" doctor
until_true troupe remove-node n3 --yes

at=127.0.0.1:7200
forward 7200 7104
says FIX doctor
! grep ^ok said || false
for i in 4 5; do behind supervise "$i" --join 127.0.0.1:7104,127.0.0.1:7105 --expect 2; done
until_true says '"healthy":true,"nodes_up":2' status --json
troupe restore backup --release-as-service
troupe files get large - | cmp - large
# The nodes outlive their supervisors, and would write into the directory while it is deleted.
mapfile -t -O "${#pids[@]}" pids < <(cat n?.pid)
