#!/usr/bin/env bash
# containers.sh BIN STATIC SAMPLE...: runs each sample in three containers, kills the one that runs
# its actor, and checks that the actor has counted every call. The sample hello also has an archiver, and
# is restored after all its disks are gone. `./dev containers` calls this script with the folders of
# the programs. The exit code is 77 if this machine cannot run containers.
#
# The containers have a network of their own, which ends with this script. They get no rights, no
# writable file system apart from /data, and run as an ordinary user. Needs root, podman, runc
# and rclone.
set -euo pipefail

bin=$1 static=$2
shift 2
work=$(mktemp -d)
run=troupe-$$
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")

# shellcheck source=deploy/podman.sh
source "$here/podman.sh" "$work"

say() { printf '%s\n' "$*"; }
fail() {
  say "FAILED: $*"
  for name in n1 n2 n3 archiver; do podman logs --tail 5 "$run-$name" 2>&1 | sed "s/^/$name: /" || true; done
  exit 1
}
milliseconds() { echo $(($(date +%s%N) / 1000000)); }
seconds() { printf '%d.%02d s' $(($1 / 1000)) $(($1 % 1000 / 10)); }

# ---- Three machines that are joined by a switch. This script can reach them from the switch.

make_network() {
  ip netns add "$run"
  ip -n "$run" link set lo up
  ip -n "$run" link add switch type bridge
  ip -n "$run" address add 10.77.0.254/24 dev switch
  ip -n "$run" link set switch up
  for i in 1 2 3; do
    ip netns add "$run-n$i"
    ip -n "$run-n$i" link set lo up
    ip -n "$run" link add "n$i" type veth peer name eth0 netns "$run-n$i"
    ip -n "$run" link set "n$i" master switch up
    ip -n "$run-n$i" link set eth0 up
    ip -n "$run-n$i" address add "10.77.0.$i/24" dev eth0
  done
}

clean() {
  # shellcheck disable=SC2046
  kill $(jobs -p) 2>/dev/null || true
  podman rm --force --ignore --time 0 "$run"-{n1,n2,n3,archiver} >/dev/null 2>&1 || true
  for netns in "$run-n1" "$run-n2" "$run-n3" "$run"; do ip netns delete "$netns" 2>/dev/null || true; done
  rm -rf "$work"
}
trap clean EXIT

client() { nsenter --net="/run/netns/$run" "$@"; }
troupe() { client "$bin/troupe" "$@" --nodes "$nodes"; }
nodes=10.77.0.1:7100,10.77.0.2:7100,10.77.0.3:7100
chat_nodes=http://10.77.0.1:8000,http://10.77.0.2:8000,http://10.77.0.3:8000
chat_secret=$(head -c 33 /dev/urandom | base64)

# ---- Containers

start() {
  local i=$1 data=$work/$sample-n$1 public=()
  [[ $sample != chat-node ]] || public=(--env "CHAT_SECRET=$chat_secret" --env "CHAT_NODES=$chat_nodes"
    --env TROUPE_PUBLIC_LISTEN=0.0.0.0:8000 --env TROUPE_PUBLIC_PLAIN=true)
  mkdir -p "$data"
  chown 65532:65532 "$data"
  podman run --detach --pull=never --name "$run-n$i" --hostname "n$i" \
    --network "ns:/run/netns/$run-n$i" --read-only --cap-drop all --memory 512m --no-healthcheck \
    --add-host nodes:10.77.0.1 --add-host nodes:10.77.0.2 --add-host nodes:10.77.0.3 \
    --volume "$data:/data" --env TROUPE_INSECURE=true "${public[@]}" \
    "localhost/troupe-$sample" --name "n$i" --join dns:nodes --expect 3 --data-dir /data >/dev/null
}
is_whole() { troupe status --json 2>/dev/null | grep -q '"healthy":true,"nodes_up":3,'; }
await_whole() {
  for _ in {1..300}; do ! is_whole || return 0; sleep 0.1; done
  fail "the nodes did not form a cluster with all replicas within 30 s"
}
start_nodes() {
  local i
  nodes=10.77.0.1:7100,10.77.0.2:7100,10.77.0.3:7100
  for i in 1 2 3; do
    ip -n "$run-n$i" address flush dev eth0 scope global
    ip -n "$run-n$i" address add "10.77.0.$i/24" dev eth0
    start "$i"
  done
  await_whole
}
# Prints the name of a node that runs actors.
busy_node() { troupe status --json | grep -oE '"name":"n[0-9]"[^{}]*"actors":[1-9]' | head -n 1 | cut -d '"' -f 4; }

# Kills a container while the clients go on.
kill_node() { podman kill --signal KILL "$run-$1" >/dev/null & }
# Starts a killed container again, at another address, as many clusters of containers do.
restart() {
  local node=$1 i=${1#n} start
  podman wait "$run-$node" >/dev/null
  ip -n "$run-$node" address flush dev eth0 scope global
  ip -n "$run-$node" address add "10.77.0.1$i/24" dev eth0
  nodes=${nodes//10.77.0.$i:/10.77.0.1$i:}
  podman start "$run-$node" >/dev/null
  start=$(milliseconds)
  await_whole
  say "  $node is back at another address; all replicas are there after $(seconds $(($(milliseconds) - start)))"
}

# ---- What the clients do

# Calls an actor 200 times, and kills the node that runs it after 100 calls. Each call adds one to
# the field FIELD of the actor's state.
call_actor() {
  local actor=$1 method=$2 arguments=$3 field=$4 victim="" longest=0 start now state
  for n in {1..200}; do
    start=$(milliseconds)
    troupe call "$actor" "$method" "$arguments" >/dev/null || fail "call $n to $actor got an error"
    now=$(milliseconds)
    ((now - start <= longest)) || longest=$((now - start))
    if ((n == 100)); then
      victim=$(busy_node)
      kill_node "$victim"
    fi
  done
  state=$(troupe state "$actor")
  say "  200 calls to $actor; after 100, the container $victim, which ran the actor, was killed"
  say "  the longest call took $(seconds "$longest")"
  [[ $state =~ \"$field\":\"?200\"?[,}] ]] || fail "expected $field to be 200, got $state"
  say "  $field is 200: no call was lost, and none ran twice"
  restart "$victim"
}

# in_archiver OPTION COMMAND...: runs the image's command troupe with the archive's volume. The image's
# rclone treats a folder of that volume as a bucket.
in_archiver() {
  podman run "$1" --pull=never --name "$run-archiver" --network "ns:/run/netns/$run" --read-only --cap-drop all \
    --memory 512m --no-healthcheck --volume "$work/archiver:/data" --env "TROUPE_NODES=$nodes" --env TMPDIR=/data \
    --env RCLONE_CONFIG_STORE_TYPE=local --entrypoint troupe "localhost/troupe-$sample" "${@:2}"
}
await_point_after() {
  for _ in {1..300}; do
    client curl --silent --noproxy '*' 127.0.0.1:9465/metrics |
      awk -v time="$1" '$1 == "troupe_newest_point_timestamp_seconds" && $2 > time { found = 1 } END { exit !found }' &&
      return
    sleep 0.2
  done
  fail "the archiver has stored no new point within a minute"
}

# Does what call_actor does, beside an archiver. Then only the bucket survives.
with_archive() {
  local place=rclone:store:/data/bucket state
  install --directory --owner 65532 "$work/archiver" "$work/archiver/bucket"
  in_archiver --detach archive "$place" --dir /data/waiting --metrics 127.0.0.1:9465 >/dev/null
  await_point_after 0
  call_actor "$@"
  state=$(troupe state "$1")
  await_point_after "$EPOCHREALTIME"
  podman rm --force --time 0 "$run"-{n1,n2,n3,archiver} >/dev/null
  rm -r "$work/$sample"-n? "$work/archiver/waiting"
  start_nodes
  in_archiver --rm restore "$place" --release-as-service &>"$work/restore.log" || fail "$(<"$work/restore.log")"
  [[ $(troupe state "$1") == "$state" ]] || fail "expected $state after the restore, got $(troupe state "$1")"
  say "  all containers were killed and their disks erased; the archive has brought back $state"
}

# Users chat in a real browser, which kills the container of their socket.
chat() {
  local victim
  CHAT_NODES=$chat_nodes CHAT_KILL="echo n\$1 >$work/victim; podman kill --signal KILL $run-n\$1" \
    client node --test "$here/../samples/tests/chat.test.mjs" >"$work/browser.log" 2>&1 ||
    fail "the test in the browser: $(cat "$work/browser.log")"
  victim=$(<"$work/victim")
  say "  two users posted 100 times each in a browser, while $victim, which had a socket, was killed"
  say "  both saw all posts once and in the same order, and neither seemed to leave"
  restart "$victim"
}

stop_nodes() {
  local i code
  for i in 1 2; do
    podman stop --time 60 "$run-n$i" >/dev/null
    code=$(podman inspect "$run-n$i" --format '{{.State.ExitCode}}')
    ((code == 0)) || fail "n$i ended with exit code $code after SIGTERM"
  done
  podman rm --force --time 0 "$run-n1" "$run-n2" "$run-n3" >/dev/null
}

make_network
for sample; do
  if ! "$here/image.sh" "$bin/troupe-$sample" "troupe-$sample" "$static/troupe" >"$work/image.log" 2>&1 ||
    { [[ $sample == "$1" ]] && ! podman run --rm --pull=never --network none --no-healthcheck \
      "localhost/troupe-$sample" --help >"$work/image.log" 2>&1; }; then
    tail -n 3 "$work/image.log"
    say "left out: podman cannot make or run containers on this machine"
    exit 77
  fi
  say "$sample: an image of $(podman image inspect "localhost/troupe-$sample" --format '{{.Size}}' |
    awk '{printf "%.1f MB", $1 / 1e6}'), started in three containers"
  start_nodes
  podman exec "$run-n1" troupe status >/dev/null || fail "the command troupe does not work in the container"
  case $sample in
    hello) with_archive Greeter/world greet '{"name": "reader"}' times ;;
    counter) call_actor Counter/visits add '{"by": 1}' value ;;
    bank) call_actor Account/ann deposit '{"amount": 1}' balance ;;
    savings) call_actor Savings/ann deposit '{"amount": 1}' balance ;;
    wordcount) call_actor Word/whale add '{"occurrences": 1}' count ;;
    chat-node) chat ;;
  esac
  stop_nodes
done
say "all is well"
